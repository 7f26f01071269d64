import { existsSync, readlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Process, startOptions } from '../../infra/servers/process.ts'
import type { Host } from './host.ts'
import { Network } from './network.ts'
import { whyNoHosts } from './requirements.ts'

const whyNot = whyNoHosts()

/** False for a zombie, too. */
function isAlive(pid: number): boolean {
  try {
    return readlinkSync(`/proc/${pid}/exe`) !== ''
  } catch {
    return false
  }
}

describe('the network of the test hosts', () => {
  if (whyNot !== undefined) return test.skip(whyNot)

  test('drops one direction of a link until it is healed', async () => {
    await using network = new Network(tmpdir())
    await network.start()
    const [a, b, c] = [await network.addHost('a'), await network.addHost('b'), await network.addHost('c')]
    const listen = `require('dgram').createSocket('udp4').on('message', (text) => console.log(String(text))).bind(9, () => console.log('ready'))`
    const receiver = b.start([process.execPath, '-e', listen])
    await receiver.line(/^ready$/)
    const send = (from: Host, text: string): Promise<string> =>
      from.output(['bash', '--norc', '-c', `printf ${text} > /dev/udp/${b.fullName}/9`])
    await send(a, 'before')
    network.drop(a, b)
    network.drop(b, c)
    await send(a, 'dropped')
    await send(c, 'reverse')
    network.heal()
    await send(a, 'after')
    await expect.poll(() => receiver.lines.toSorted()).toEqual(['after', 'before', 'ready', 'reverse'])
  })

  test('leaves no process, namespace or folder when its owner is killed', async () => {
    const owner = new Process({
      command: [process.execPath, ...startOptions, join(import.meta.dirname, 'abandon.ts')],
    }).spawn()
    onTestFinished(() => owner.signal('SIGKILL'))
    const { paths, pids }: { paths: string[]; pids: number[] } = JSON.parse(await owner.line(/^\{/))
    const remains = (): unknown[] => [...paths.filter((path) => existsSync(path)), ...pids.filter(isAlive)]
    expect(remains()).toHaveLength(5) // two paths, the host's holder, the shell and its child
    await owner.kill()
    await expect.poll(remains).toEqual([])
  })
})
