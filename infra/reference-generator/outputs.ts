import { encodePayload, type KeyEntry, ownerName, participantName, type Revision, type Token } from '@verdict/protocol'
import { FakeGroup } from '../../packages/cli/test/fake-group.ts'
import { id, inDoubt, recorded, withHazards } from '../../packages/cli/test/samples.ts'
import type { Context } from './context.ts'

const [orders, stock] = ['orders', 'stock'].map((name) => participantName(name))
const operator = ['--by', 'alice', '--because', 'new cluster', '--yes']

/** Commands whose output the reference shows, by their paths: `txn/show`. */
const commands: Readonly<Record<string, readonly string[]>> = {
  'group/reconcile': ['group', 'reconcile'],
  'group/upgrade': ['group', 'upgrade'],
  'txn/show': ['txn', 'show', recorded.id],
  'txn/list': ['txn', 'list', '--in-doubt'],
  hazards: ['hazards'],
  'store/moved': ['store', 'moved', 'payments', ...operator],
  'lock/list': ['lock', 'list', 'stock/recount'],
  'election/show': ['election', 'show', 'billing/run'],
  'service/list': ['service', 'list', 'render'],
  'setting/get': ['setting', 'get', 'orders/routing'],
  'group/transfer': ['group', 'transfer', 'n2'], // last, since the scripted leader then leads no more
}

const entry = (revision: number, value: unknown): KeyEntry => ({
  mark: (1_797_953_420_000_000 + revision) as Revision,
  ...(value !== undefined && { value: encodePayload(value, 'the example') }),
})

/** A claim of a process on the machine `host-7`. */
const claim = (owner: string, revision: number, value?: unknown): KeyEntry => ({
  ...entry(revision, value),
  owner: ownerName(owner),
  process: 'host-7, pid 17',
  ageMs: 90_000,
})

const keys: Readonly<Record<string, readonly KeyEntry[]>> = {
  'lock/stock/recount': [claim('inventory', 56_000), { ...claim('inventory', 57_000), waits: true }],
  'election/billing/run': [claim('billing', 200_000, 'host-7')],
  'service/render': [claim('render', 206_000, 'http://10.0.0.7:8080')],
  'setting/orders/routing': [entry(189_000, 'south')],
}

/** Runs these commands with `--json` against a group with scripted replies. */
export async function runCommands(): Promise<ReadonlyMap<string, string>> {
  const newest = { version: '0.13.0', newestFormat: 4, voters: ['n1', 'n2', 'n3'], learners: [] }
  const unaccounted = [
    {
      id: id(1),
      heldBy: orders ? [orders] : [],
      missing: stock ? [stock] : [],
      inLog: 'committed',
      ageMs: 61_000,
    } as const,
  ]
  const troubles = [{ id: id(4), kind: 'poisoned', note: 'this record cannot be read', ageMs: 90_000 }] as const
  const group = new FakeGroup({
    leader: 'n1',
    found: recorded,
    reports: {
      n1: { ...newest, unsettled: 1, hazardous: 1, inDoubt: inDoubt.slice(0, 1), withHazards, troubles, unaccounted },
      n2: newest,
      n3: newest,
    },
    upgraded: 3,
    keys,
    store: { mark: 'a'.repeat(20) as Token, text: 'the PostgreSQL database payments at db1:5432' },
  })
  const outputs = new Map<string, string>()
  for (const [path, words] of Object.entries(commands)) {
    const { out, err } = await group.run(...words, '--json')
    if (out === '') throw new Error(`verdict ${words.join(' ')}: ${err}`)
    outputs.set(path, out.trimEnd())
  }
  return outputs
}

/** What a command prints with `--json`. */
export function writeOutput([path = '']: readonly string[], { outputs }: Context): string {
  const output = outputs.get(path)
  if (output === undefined) throw new Error(`the reference runs no command ${path}`)
  return `\`\`\`json\n${output.replaceAll(/[[{]\n[^[\]{}]*[\]}]/g, onOneLine)}\n\`\`\``
}

/** A list or an object without others inside, if it is short. */
function onOneLine(json: string): string {
  const line = json.replaceAll(/\s*\n\s*/g, ' ').replace(/^\[ (.*) \]$/, '[$1]')
  return line.length > 120 ? json : line
}
