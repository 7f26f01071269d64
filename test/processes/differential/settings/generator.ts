import { createHash } from 'node:crypto'

export interface Step {
  /** A client, which its first step checks out, or `pool`. */
  readonly client: string
  /** A statement, several that ` & ` joins and that are sent at once, or `read`, `call`, `fail` or `release`. */
  readonly text: string
}

export interface Program {
  readonly library: 'pg' | 'postgres.js'
  readonly steps: readonly Step[]
}

export const tenants = ['a', 'b', 'c'] as const

const names = [
  'Ann',
  'Ann (sales)',
  'Ann from sales',
  "O''Neil; reset all",
  'set local ',
  'set_config(',
  '-- lastval()',
]
const resets = ['role', 'app.tenant', 'app.actor', 'search_path'].map((name) => `reset ${name}`).join(' & ')

/**
 * Generates up to three clients, each with its own tenant, user, role and schema. Either all of them clean up or all
 * reset first, so the result on a pool does not depend on which connection a client gets.
 */
export function generate(seed: number): Program {
  let draws = 0
  const below = (count: number): number =>
    createHash('sha256').update(`${seed} ${draws++}`).digest().readUInt32BE() % count
  const pick = <T>(...choices: readonly T[]): T => choices[below(choices.length)] as T
  const some = (most: number, ...makers: (() => string[])[]): string[] =>
    Array.from({ length: 1 + below(most) }, () => pick(...makers)()).flat()

  const library = pick<Program['library']>('pg', 'pg', 'postgres.js')
  const isOnlyLocal = below(3) === 0
  const resetsFirst = library === 'pg' && !isOnlyLocal && below(3) === 0
  const hasTriggers = below(4) === 0
  // Only some programs have claims, because a refusal of one would hide the rest of its program.
  const hasClaims = isOnlyLocal && !hasTriggers
  const read = (): string[] => [pick('read', 'read', 'call')]
  const write = (): string[] => [`insert into ${hasTriggers ? pick('deferring', 'setting') : 'log'} default values`]

  function stepsOf(client: string): Step[] {
    const actor = (isLocal: boolean): string =>
      `select set_config('app.actor', '${client} ${hasClaims ? pick(...names) : 'Ann'}', ${isLocal})`
    const set = (scope: 'local' | 'session'): string =>
      pick(
        `set ${scope} app.tenant = '${client}'`,
        `set ${scope} role ${client}`,
        `set ${scope} search_path to ${client}, public`,
        `select set_${scope}_tenant('${client}')`,
        actor(scope === 'local'),
      )
    const anySetting = (): string => set(isOnlyLocal ? 'local' : pick('local', 'local', 'session'))
    const savepoint = (): string[] => [
      'savepoint s',
      anySetting(),
      ...pick(['release s'], ['rollback to s'], ['fail', 'rollback to s']),
    ]
    const transaction = (): string[] => [
      'begin',
      hasClaims ? `${actor(true)}; set local role ${client};` : anySetting(),
      ...some(3, read, write, savepoint, () => [`${set('local')} & read`]),
      ...pick(['commit'], ['commit'], ['rollback'], ['fail', 'rollback']),
    ]
    const work = some(3, transaction, read, isOnlyLocal ? transaction : () => [set('session')])
    const cleanup = library === 'pg' ? pick('discard all', 'reset role & reset all', resets) : resets
    const texts = resetsFirst ? ['discard all', ...work, 'read'] : [...work, 'read', ...(isOnlyLocal ? [] : [cleanup])]
    return [...texts, 'release'].map((text) => ({ client, text }))
  }

  const strands = tenants.slice(below(3)).map(stepsOf)
  if (!resetsFirst) strands.push([{ client: 'pool', text: 'read' }])
  const order = pick('in turn', 'in turn', 'nested', 'mixed')
  const steps: Step[] = []
  if (order === 'mixed') while (strands.flat().length > 0) steps.push(...pick(...strands).splice(0, 1 + below(4)))
  else
    for (const strand of strands)
      steps.splice(order === 'nested' ? below(steps.length + 1) : steps.length, 0, ...strand)
  return { library, steps }
}
