import { resourceRules } from '../../packages/testing/src/conformance/suite.ts'
import { type TestedResource, testedResources } from '../../packages/testing/test/conformance/tested-resources.ts'
import { table } from './markdown.ts'

interface Guarantee {
  readonly text: string
  /** The title of the rule in the conformance suite that tests it. */
  readonly title: string
  /** What a server cannot promise beyond that. */
  readonly except?: Readonly<Partial<Record<keyof typeof testedResources, string>>>
}

const freedByCrash = '**a server crash releases the lock**'

const guarantees: readonly Guarantee[] = [
  {
    text: 'Committed changes survive a crash',
    title:
      'committed: effects and a lone row with digest, token and results are durable, and outlive a crash of the store',
  },
  {
    text: 'A prepared branch survives a crash, with all its changes',
    title: 'prepared: effects and row are durable, and outlive a crash of the store',
  },
  {
    text: 'Changed data stays locked until the outcome, even across a crash',
    title: 'prepared: locks are kept until finish, also over a crash of the store',
  },
  {
    text: 'Data that was only read with `for update` stays locked until the outcome',
    title: 'prepared: a key that was read to be changed stays locked until finish, though nothing was written',
    except: { mysql: freedByCrash, mariadb: freedByCrash },
  },
  {
    text: 'An abort undoes everything',
    title: 'finish aborted: effects are gone and a row that says aborted is durable',
  },
  {
    text: 'A repeated request takes effect once, even after a crash',
    title: 'exists: the id has a row that says committed, also after a crash of the store',
  },
  {
    text: 'A branch gets its outcome even if the reply to its prepare was lost',
    title: 'busy: a branch that was prepared after all is shown by look and inDoubt, and no rollback ends it',
  },
  {
    text: 'Any instance can finish a branch that another instance prepared',
    title: 'finish ends a branch that another instance prepared',
  },
  {
    text: 'After a failover, the new server can finish branches that the old one prepared',
    title: 'history: an abort ends a branch that the store prepared before a failover',
  },
  {
    text: 'A database that cannot provide these guarantees is rejected at startup',
    title: 'start refuses a store that cannot keep its promise, and says what to correct',
  },
  {
    text: 'A notification is sent only if the transaction commits',
    title: 'prepared or refused, and never read-only: a branch with an effect that writes no row',
  },
  {
    text: 'Deferred calls survive a crash',
    title: 'deferred calls of a prepared branch that is committed, after a crash',
  },
]

/** What each resource promises, and how the conformance suite tests that. */
export function writeGuarantees(): string {
  const resources = Object.entries(testedResources) as [keyof typeof testedResources, TestedResource][]
  const rows = guarantees.map(({ text, title, except }) => [
    text,
    ...resources.map(([name, resource]) =>
      [howTested(title, resource), except?.[name]].filter((part) => part !== undefined).join('; '),
    ),
  ])
  const counts = resources.map(([, { lacks }]) =>
    String(resourceRules.filter(({ needs }) => needs === undefined || lacks[needs] === undefined).length),
  )
  return table(
    ['', ...resources.map(([, { title }]) => title)],
    [...rows, ['Rules that the conformance suite tests', ...counts]],
  )
}

function howTested(title: string, { lacks, run, crash, failover, lostReply }: TestedResource): string {
  const rule = resourceRules.find((one) => one.sentence === title)
  if (rule === undefined) throw new Error(`the conformance suite has no rule "${title}"`)
  const { needs } = rule
  const missing = needs && lacks[needs]
  if (missing !== undefined) return missing
  if (needs === 'failover') return failover
  if (needs === 'losePrepareAnswer') return lostReply
  return title.includes('crash') ? crash : run
}
