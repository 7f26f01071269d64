import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { verdict } from '../../../infra/servers/verdict.ts'
import { chart, environmentOf, hasHelm } from './chart.ts'
import { onLoopback, RunningContainer } from './container.ts'
import { type Environment, image } from './files.ts'

test.skipIf(!hasHelm || whyNoNatsServer() !== undefined)(
  'the pods of the chart grow from one server to three once the first has restarted, save backups and revoke tokens',
  { timeout: 300_000 },
  async () => {
    await using cluster = await Cluster.create(['verdict-0', 'verdict-1', 'verdict-2'])
    await using stack = new AsyncDisposableStack()
    const at = (...path: string[]): string => join(cluster.folder, ...path)
    mkdirSync(at('revoked'))
    writeFileSync(at('revoked', 'revoked'), '')
    const values = { image: 'verdict', secret: 'verdict', backupClaim: 'backups', revokedConfigMap: 'revoked' }
    const start = (pod: string, replicas: number): { container: RunningContainer; environment: Environment } => {
      const [rendered] = chart({ ...values, replicas }).StatefulSet.spec.template.spec.containers
      // `kubectl create secret --from-file` keeps the line break.
      const inside = Object.entries({ ...image().environment, ...environmentOf(rendered, pod, `${cluster.secret}\n`) })
      const hosted = inside.map(([name, value]) => [
        name,
        name === 'VERDICT_PEERS'
          ? onLoopback(value, cluster)
          : value.replace(/^\/(backup|revoked)/, at('$1')).replace(/^\/data/, at(pod)),
      ])
      const environment = Object.fromEntries(hosted)
      const container = new RunningContainer(cluster.member(pod), environment, rendered.args)
      stack.defer(async () => void (await container.end('SIGKILL')))
      return { container, environment }
    }
    const eventually = { timeout: 90_000, interval: 500 }

    const lone = start('verdict-0', 1)
    await lone.container.healthy()
    const { group } = await cluster.member('verdict-0').status()
    const operator = {
      VERDICT_NATS_URL: `${await verdict(lone.environment, 'token', 'alice', '--role', 'operator')}\n`,
    }

    const added = ['verdict-1', 'verdict-2'].map((pod) => start(pod, 3))
    const refusal = { code: 503, text: expect.stringContaining('other names in --peers') }
    await vi.waitFor(async () => expect(await cluster.member('verdict-2').readiness()).toEqual(refusal), eventually)
    expect((await cluster.member('verdict-0').readiness()).code).toBe(200)

    expect(await lone.container.end('SIGTERM')).toBe(0)
    const first = start('verdict-0', 3)
    await Promise.all([first, ...added].map(({ container }) => container.healthy()))
    expect(await cluster.member('verdict-2').status()).toMatchObject({ group, voters: { length: 3 } })
    expect(await verdict(operator, 'status')).toContain(group)

    await verdict(first.environment, 'group', 'save', '--to', at('saved'))
    expect(readdirSync(at('saved'))).toContain('manifest.json')
    await vi.waitFor(() => expect(readdirSync(at('backup')).join()).toContain(`${group}-verdict-2-`), eventually)

    writeFileSync(at('revoked', 'revoked'), `alice ${new Date().toISOString()}`)
    await vi.waitFor(() => expect(verdict(operator, 'status')).rejects.toThrow('It was revoked'), eventually)
  },
)
