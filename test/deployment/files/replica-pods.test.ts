import { execFile, spawn } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { type DisposableTempDir, mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { groupIdOf, parseManifest } from '@verdict/coordinator'
import { openLmdbStore } from '@verdict/raft'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { cleanEnvironment, ended, lineOf, startOptions } from '../../../infra/servers/process.ts'
import { readConfiguration } from '../../../packages/server/src/replica/configuration.ts'
import { chart, hasHelm } from './chart.ts'
import { deployed, shown } from './files.ts'

const run = promisify(execFile)
const main = join(import.meta.dirname, '../../../packages/cli/src/main.ts')

let folder: DisposableTempDir
const at = (...path: string[]): string => join(folder.path, ...path)

/** A machine's commands, for a shell: `verdict`, and what stands for a cluster. */
function command(name: string, script: string): void {
  mkdirSync(at('bin'), { recursive: true })
  writeFileSync(at('bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
}

const env = (): NodeJS.ProcessEnv =>
  cleanEnvironment({ PATH: `${at('bin')}:${process.env['PATH']}`, FOLDER: folder.path })

beforeEach(async () => {
  folder = await mkdtempDisposable(join(tmpdir(), 'verdict-deploy-'))
  const words = [process.execPath, ...startOptions, main].map((word) => `'${word}'`)
  command('verdict', `exec ${words.join(' ')} "$@"`)
})

afterEach(() => folder.remove())

/**
 * `kubectl exec` and `cp` on folders instead of pods, as kubectl has it: what is copied to a folder that is there comes
 * into it.
 */
const kubectl = `
pods=$FOLDER/pods
if [ "$1" = exec ]; then
  pod=$2
  shift 5
  for word; do
    shift
    case $word in /*) word=$pods/$pod$word ;; esac
    set -- "$@" "$word"
  done
  exec "$@"
fi
onHost() { case $1 in *:*) echo "$pods/\${1%%:*}\${1#*:}" ;; *) echo "$1" ;; esac; }
cp -R "$(onHost "$4")" "$(onHost "$5")"`

test.skipIf(!hasHelm)("the pod of a replica waits for the store that the manual's steps bring", async () => {
  const pods = ['verdict-0', 'verdict-1', 'verdict-2']
  for (const pod of pods) mkdirSync(at('pods', pod, 'data'), { recursive: true })
  command('kubectl', kubectl)
  const { StatefulSet: set } = chart({ image: 'verdict', nats: { url: 'nats://nats', secret: '' } })
  const [{ command: waiting }] = set.spec.template.spec.initContainers
  const [shell, ...args] = waiting
  const inPod = args.map((word) => word.replaceAll('/data', at('pods', 'verdict-1', 'data')))
  const child = spawn(shell, inPod, { stdio: ['ignore', 'pipe', 'inherit'] })
  let hadStore = false
  child.once('exit', () => {
    hadStore = existsSync(at('pods', 'verdict-1', 'data', 'verdict-1', 'data.mdb'))
  })
  try {
    await lineOf(child.stdout, /has no store/, 'the pod')
    const steps = shown(deployed('replicas.md'), 'make the group')
    await run('sh', ['-euc', steps], { env: env(), cwd: folder.path })
    await ended(child)
    expect({ code: child.exitCode, hadStore }).toEqual({ code: 0, hadStore: true })
  } finally {
    child.kill('SIGKILL')
  }

  for (const replica of pods) {
    const data = at('pods', replica, 'data')
    expect(readdirSync(data).toSorted()).toEqual(['manifest.json', replica])
    const manifest = parseManifest(readFileSync(join(data, 'manifest.json'), 'utf8'))
    const identity = { group: groupIdOf(manifest), replica: replica as never, members: manifest.replicas }
    const store = await openLmdbStore({ path: join(data, replica), ...identity })
    await store.close()
  }
  expect(readdirSync(at('group'))).toEqual(['manifest.json'])
})

test('the logins of the chart are those that NATS gets, and a replica reads them', async () => {
  command('kubectl', '')
  const page = deployed('replicas.md')
  await run('sh', ['-euc', shown(page, 'logins')], { env: env(), cwd: folder.path })
  const pods = ['verdict-0', 'verdict-1', 'verdict-2']
  await run('verdict', ['group', 'init', '--name', 'main', '--replicas', pods.join(','), '--folder', 'group'], {
    env: env(),
    cwd: folder.path,
  })
  const args = ['group', 'permissions', '--manifest', 'group/manifest.json', '--passwords', 'passwords.conf']
  const { stdout, stderr } = await run('verdict', args, { env: env(), cwd: folder.path })
  expect(stderr).not.toContain('has new passwords')
  for (const pod of pods) {
    const paths = { VERDICT_REPLICA: pod, VERDICT_GROUP_FILE: '/data/manifest.json', VERDICT_DATA_FOLDER: '/data' }
    const { natsUser, natsPassword } = readConfiguration({ ...paths, VERDICT_CONFIG: at(`${pod}.json`) })
    expect(stdout).toContain(`user: "${natsUser}"`)
    expect(stdout).toContain(`: "${natsPassword}"`)
    expect(statSync(at(`${pod}.json`)).mode & 0o777).toBe(0o600)
  }
})
