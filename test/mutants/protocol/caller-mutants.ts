import { attack } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

/** The parts of rule R7 by which an instance tells a killed client from one that is slow or reconnecting. */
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
]
