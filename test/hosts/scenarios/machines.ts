// Faults of processes, disks and machines.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { comesTrue } from '../../../infra/servers/until.ts'
import type { Positions } from '../arrange.ts'
import { blockEventLoop, occupyProcessors } from '../procedures.ts'
import { blockMs } from '../programs/block-on-signal.ts'
import { promisedPauseMs, type Scenario, type Scenarios } from '../scenario.ts'

const allAtC: Positions = { leader: 'c', orders: 'c', stock: 'c' }
const bLeads: Positions = { leader: 'b', orders: 'a', stock: 'b' }
const unnoticed: Partial<Scenario> = { failsNoOrder: true, replacesNoConnection: true }
const blocked: Partial<Scenario> = { ...unnoticed, mayPause: blockMs + promisedPauseMs }

export const machineScenarios: Scenarios = {
  'frozen-leader': {
    positions: allAtC,
    begin: ({ c }) => c.process.signal('SIGSTOP'),
    end: ({ c }) => c.process.signal('SIGCONT'),
  },
  'frozen-nats': {
    positions: allAtC,
    begin: ({ c }) => void process.kill(c.natsPid, 'SIGSTOP'),
    end: ({ c }) => void process.kill(c.natsPid, 'SIGCONT'),
  },
  'blocked-stock': { ...blocked, begin: ({ stock }) => blockEventLoop(stock) },
  'blocked-orders': { ...blocked, begin: ({ orders }) => blockEventLoop(orders) },
  'busy-machine': { ...unnoticed, begin: occupyProcessors },
  'kill-supervisor': { positions: bLeads, begin: ({ b }) => b.process.signal('SIGKILL') },
  'kill-nats': { positions: bLeads, begin: ({ b }) => void process.kill(b.natsPid, 'SIGKILL') },
  'new-address': {
    positions: bLeads,
    async begin({ network, b }) {
      network.unplug(b)
      await b.kill()
      network.assignAddress(b.host)
      network.heal()
      b.start()
    },
  },
  'wiped-volume': {
    positions: { leader: 'a', orders: 'a', stock: 'b' },
    async begin({ a }) {
      await a.kill()
      rmSync(a.data, { recursive: true })
      a.start()
    },
  },
  'full-disk': {
    layout: { smallVolume: 'b' },
    positions: bLeads,
    async begin({ b }) {
      const program = b.process
      await b.host.run(['sh', '-c', 'cat /dev/zero > "$1"', 'fill', join(b.data, 'filler')])
      // The store reuses its pages, so some time passes until it needs more room.
      if (!(await comesTrue(() => !program.isRunning))) throw new Error('The server did not stop on its full disk.')
    },
    async end({ b }) {
      await b.host.output(['rm', join(b.data, 'filler')])
    },
  },
}
