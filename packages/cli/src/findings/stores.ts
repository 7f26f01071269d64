import type { RunningInstance, StatusReport } from '@verdict/protocol'
import { count, type Finding, type SuggestedCommand } from './finding.ts'

const runbook = { manual: 'docs/operate/runbooks/other-store.md' }

/** The leader keeps a refused start for this long, even if the service has since started on the right database. */
const lingers = 'If you have already done so, this finding ends within 10 min.'

function movedCommand(participant: string): SuggestedCommand {
  return {
    text: `verdict store moved ${participant} --by NAME --because TEXT`,
    effect:
      `Lets ${participant} start once on a different database. Prepared transactions stay in the old database. ` +
      'Without `--yes` it only shows the recorded store.',
    about: { kind: 'store', name: participant },
  }
}

function leftAdvice(participant: string, mark?: string): Pick<Finding, 'action' | 'command'> {
  return {
    action:
      `Stop the instances on this database, and start ${participant} with the address of its new database. ` +
      (mark === undefined ? '' : `${lingers} `) +
      `This database lacks whatever ${participant} has committed elsewhere since the move. ` +
      `If the move was a mistake, copy back any such changes, and take the move back:`,
    command: {
      text: `verdict store back ${participant}${mark === undefined ? '' : ` --to ${mark}`} --by NAME --because TEXT`,
      effect: `Lets ${participant} use the database that it has left, and no other. It copies no data. Without \`--yes\` it only shows the databases.`,
    },
  }
}

/** The group records the store that was left until the service starts on another one. */
function describeLeft(found: string, known: string): string {
  return `It is connected to ${found}.${known === found ? '' : ` The group has recorded ${known}.`}`
}

/** Services whose instances do not start, because the group refuses their store. */
export function refusedStores({ refusedStores: stores = [] }: StatusReport): readonly Finding[] {
  return stores.map(({ participant, known, found, leftMark, ageMs }) => ({
    key: `store ${participant}`,
    services: [participant],
    level: 'act',
    summary: `The ${participant} service does not start, because it is connected to ${leftMark ? 'a database that was declared as left' : 'a different database than before'}.`,
    sinceMs: ageMs,
    quote: { by: participant, text: leftMark ? describeLeft(found, known) : `before: ${known}. Now: ${found}.` },
    data: 'Safe, as long as the service does not run on that database.',
    blocked: `Every transaction with ${participant} is blocked, unless other instances of the service are running.`,
    recovery: 'None. Verdict cannot tell which of the two databases is the right one.',
    ...(leftMark
      ? leftAdvice(participant, leftMark)
      : {
          action: `Correct the address, or mount the missing volume. ${lingers} If the service has moved permanently, record the move:`,
          command: movedCommand(participant),
        }),
    ...runbook,
  }))
}

function acceptAdvice(participant: string): Pick<Finding, 'command' | 'manual'> {
  return {
    command: {
      text: `verdict store accept ${participant} --database DATABASE_URL`,
      effect: `Lets ${participant} work on the database whose address is in DATABASE_URL. It copies no data. Without \`--yes\` it only shows whether that database is marked.`,
    },
    manual: 'docs/operate/runbooks/marked-copy.md',
  }
}

type Explanation = Pick<Finding, 'action' | 'command' | 'data' | 'manual'> & { readonly cause?: string }

const compareData =
  'No new transaction starts on this database. Check that the right database has everything that was committed in this one.'

/** The cause and the remedy for each kind of pause. */
const explanations: Readonly<Partial<Record<string, (participant: string) => Explanation>>> = {
  'address-moved': (participant) => ({
    cause: 'its database address now reaches a different database',
    data: compareData,
    action: `If the switch was a mistake, point the address back. Otherwise stop all instances of ${participant}, record the move, and start them again:`,
    command: movedCommand(participant),
    ...runbook,
  }),
  'two-primaries': (participant) => ({
    cause: 'its database and that of a running instance are separate copies',
    data: 'Safe, if the running instances use the right database.',
    action: `Stop the instance or the database server that ${participant} should not use. If the running instances were the wrong ones, and this instance does not join after they have stopped, accept its database:`,
    ...acceptAdvice(participant),
  }),
  'marked-copy': (participant) => ({
    cause: 'its database is marked as a copy',
    data: 'Safe, as long as the service does not run on this database, which may lack committed transactions.',
    action: `If this is a preview or a staging system, stop it, and start ${participant} on its real database. Only if this database is the right one, compare its data with the other one, and accept it:`,
    ...acceptAdvice(participant),
  }),
  'store-left': (participant) => ({
    cause: 'it runs on a database that was declared as left',
    data: compareData,
    ...leftAdvice(participant),
    ...runbook,
  }),
  'other-store': (participant) => ({
    cause: 'it runs on a different database than the group has recorded, or than its other instances',
    data: compareData,
    action: `Correct the address, and restart the instance. If ${participant} has moved permanently, stop its instances on the old database, and record the move:`,
    command: movedCommand(participant),
    ...runbook,
  }),
}

/** Pauses that a deployment causes. They need no operator while another instance works. */
const plannedPauses: Readonly<Record<string, Explanation>> = {
  paused: {
    cause: 'the application has paused it',
    action: 'Call `resume()`, or start an instance without the option `paused`.',
    manual: 'docs/operate/releases.md',
  },
  'not-listening': {
    cause: 'its HTTP server does not listen yet',
    action: 'If the service has finished starting, pass its server as the option `http`.',
    manual: 'docs/operate/releases.md',
  },
  closing: {
    cause: 'it is shutting down',
    action: 'Start another instance.',
    manual: 'docs/operate/releases.md',
  },
}

/** The running instances of one service that take no new work, with one finding for each kind of reason. */
export function pausedInstances(participant: string, instances: readonly RunningInstance[]): readonly Finding[] {
  const pauses = instances.flatMap(({ pause, process, instance }) =>
    pause ? [{ ...pause, by: process ?? instance }] : [],
  )
  const isPlanned = (code: string): boolean => Object.hasOwn(plannedPauses, code)
  const reported = pauses.filter(({ code }) => !isPlanned(code) || pauses.length === instances.length)
  return [...new Map(reported.map((pause) => [pause.code, pause])).values()].map(({ code, message, by }) => {
    const { length } = pauses.filter((pause) => pause.code === code)
    const explain = Object.hasOwn(explanations, code) ? explanations[code] : undefined
    const planned = isPlanned(code) ? plannedPauses[code] : undefined
    const { cause, ...advice }: Explanation = planned ??
      explain?.(participant) ?? { action: 'Follow the advice in the message.' }
    const subject =
      length === instances.length
        ? `The ${participant} service takes`
        : `${count(length, 'instance')} of ${participant} ${length === 1 ? 'takes' : 'take'}`
    return {
      key: `paused ${participant} ${code}`,
      level: code === 'not-listening' || code === 'closing' ? 'wait' : 'act',
      summary: `${subject} no new work${cause === undefined ? '' : `, because ${cause}`}.`,
      quote: { by: `${participant} (${by})`, text: message },
      blocked:
        pauses.length === instances.length
          ? `Every new transaction with ${participant} is aborted, and its deferred calls wait.`
          : `The other instances of ${participant} take the calls.`,
      recovery: 'An instance finishes the branches that it has, and works again once the cause is gone.',
      ...advice,
    }
  })
}
