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
  const items = guarantees.map(({ text, title, except }) => {
    const rule = resourceRules.find((one) => one.sentence === title)
    if (rule === undefined) throw new Error(`the conformance suite has no rule "${title}"`)
    const exceptions = resources.flatMap(([name, resource]) => {
      const exception = (rule.needs && resource.lacks[rule.needs]) ?? except?.[name]
      return exception === undefined ? [] : [{ exception, title: resource.title }]
    })
    const notes = [...Map.groupBy(exceptions, ({ exception }) => exception)].map(
      ([exception, all]) => ` (${all.map((one) => one.title).join(', ')}: ${exception})`,
    )
    return `- ${text}${notes.join('')}.`
  })
  const rows = resources.map(([, { title, crash, lostReply, failover, lacks }]) => {
    const rules = resourceRules.filter(({ needs }) => needs === undefined || lacks[needs] === undefined)
    return [title, crash, lostReply, failover, String(rules.length)]
  })
  return `${items.join('\n')}\n\n${table(['Database', 'Crash', 'Lost reply', 'Failover', 'Rules'], rows)}`
}
