import { expect, test } from 'vitest'
import { Process } from '../../../infra/servers/process.ts'
import { Supervisor } from '../../../infra/servers/supervisor.ts'
import { until } from '../../../infra/servers/until.ts'

const script = (text: string): Process => new Process({ name: 'script', command: ['sh', '-c', text], ready: /^up/ })

test('a process starts again after a kill, with changed variables', async () => {
  await using child = script('echo up $WORD; exec cat')
  await child.start({ WORD: 'first' })
  await child.kill()
  expect(child).toMatchObject({ pid: undefined, isReady: false, exitStatus: 'SIGKILL' })
  await child.start({ WORD: 'second' })
  expect(child).toMatchObject({ isReady: true, lines: ['up second'] })
})

test('a start that fails reports the reason', async () => {
  await expect(script('echo no disk >&2').start()).rejects.toThrow(/ended before.*\nno disk/)
  await using missing = new Process({ command: ['/no/such/program'] })
  await expect(missing.start()).rejects.toThrow('ENOENT')
})

test('a process that does not end in time is killed', async () => {
  expect(await script('exec cat').spawn().endsWithin(1)).toBe(false)
})

test('a supervisor restarts a process until its policy leaves it down', async () => {
  let starts = 0
  const supervisor = new Supervisor(
    () => script(`exit ${++starts}`).spawn(),
    ({ exitStatus }) => (exitStatus === 3 ? undefined : 0),
  )
  supervisor.start()
  await until(() => !supervisor.isActive)
  expect(starts).toBe(3)
})
