import { attack } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

/** The parts of rules R5 and R7 that end the branches of a client that was killed or has given up, and of no other. */
export const callerMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R7',
    fault: 'a client is given up after one probe without responders',
    package: 'participant',
    code: '* probeIntervalMs < callerGoneMs',
    replacement: '< 0',
    caughtBy: [attack('callers', 'each of its reconnections takes less than 2 s')],
  },
  {
    rule: 'R7',
    fault: 'a client is given up after several short absences',
    package: 'participant',
    code: 'caller.absence?.last === probe - 1',
    replacement: 'caller.absence',
    caughtBy: [attack('callers', 'each of its reconnections takes less than 2 s')],
  },
  {
    rule: 'R7',
    fault: 'a client is given up when NATS disconnects it for being blocked',
    package: 'participant',
    code: 'absence.sinceMs - heardAtMs > maxSilenceMs',
    replacement: 'false',
    caughtBy: [attack('callers', 'has disconnected it for missed pings')],
  },
  {
    rule: 'R7',
    fault: 'a client is given up when it reconnects later than the instance',
    package: 'participant',
    code: 'heardAtMs < this.#reconnectedAtMs',
    replacement: 'false',
    caughtBy: [attack('callers', 'it reconnects long after the instance')],
  },
  {
    rule: 'R5',
    fault: 'a client does not ask for the token of an abandoned first call',
    package: 'client',
    code: 'isAbandoned && branch.opening === undefined',
    replacement: 'false',
    caughtBy: [attack('abandoned-calls', 'releases its locks at once if its signal aborts')],
  },
  {
    rule: 'R5',
    fault: 'an abandoned first call starts after it has waited for a slot',
    package: 'participant',
    code: "branch.stage === 'opening' && event.call.leftMs === 0",
    replacement: 'false',
    caughtBy: [attack('abandoned-calls', 'never starts if it was waiting for a slot')],
  },
]
