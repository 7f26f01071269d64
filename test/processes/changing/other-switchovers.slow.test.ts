import { leaveStandbyBehind, switchover } from './standby.ts'
import { forgotten, table } from './table.ts'

table('a switchover', switchover, [
  { title: 'loses nothing with mishaps', mishaps: 'all' },
  {
    title: 'commits a branch on the new primary that was prepared on the old one',
    instead: { stop: (system, stop) => system.whileInDoubt(stop) },
  },
  { title: 'is stopped by its check if the primary still runs', instead: { stop: forgotten }, stopsWith: /prints f/ },
  {
    title: 'is stopped by its check if the standby is behind',
    instead: {
      stop: (system, stop) => leaveStandbyBehind(system).then(stop),
      async check(system, check) {
        try {
          await check()
        } finally {
          await system.bank('payments').old.restart()
        }
      },
    },
    stopsWith: /prints f/,
  },
  {
    title: 'without the check loses what the standby lacks, and status names the hazards',
    instead: {
      async stop(system, stop) {
        await leaveStandbyBehind(system)
        await system.whileSettled(stop)
      },
      check: forgotten,
    },
    splits: true,
    status: /payments service has lost its part/,
  },
  {
    title: 'without the promotion refuses transfers, and status names the standby',
    instead: { promote: forgotten },
    refuses: true,
    status: /payments: .*a standby/,
    repair: (steps) => steps.promote(),
  },
  {
    title: 'without the new address refuses transfers, and status names the database',
    instead: { moveAddress: forgotten },
    refuses: true,
    status: /database of payments has failed the health check.*ECONNRESET/s,
    repair: (steps) => steps.moveAddress(),
  },
])
