import { readdirSync, readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'

/** What notices a mutant: a test, the histories of a simulator, or the search of every state of a small world. */
export type Catcher =
  | {
      readonly kind: 'test'
      readonly file: string
      /** The end of a test's title. It only saves time: if no such test fails, the whole file runs. */
      readonly name: string
    }
  | {
      readonly kind: 'histories'
      readonly simulator: string
      readonly from: number
      readonly count: number
      /** Values that the simulator is given for all of them, each as `NAME=VALUE`. */
      readonly given?: readonly string[]
    }
  | { readonly kind: 'search'; readonly scenario: string }

/** A rule taken out of the sources on purpose. */
export interface Mutant {
  /** What the sources do without the rule. */
  readonly fault: string
  /** The package that has the rule. */
  readonly package: string
  /** The rule of docs/internals/protocol.md that its fault breaks, such as `R4`. */
  readonly rule?: string
  /** The text that is replaced. It stands in one place of the package's sources, wherever that is. */
  readonly code: string
  readonly replacement: string
  /** Each of them fails with the mutant, and passes without it. */
  readonly caughtBy: readonly Catcher[]
  /** Whether CI runs it. */
  readonly isSample?: boolean
}

/**
 * A file's path, and its text with and without the rule.
 * @param root of a checkout
 * @throws Error when the text stands in no place, or in several, or when what takes its place is no TypeScript
 */
export function takeOut(root: string, { package: home, code, replacement }: Mutant): Mutation {
  const sources = join(root, 'packages', home, 'src')
  const paths = readdirSync(sources, { recursive: true, encoding: 'utf8' }).filter((path) => path.endsWith('.ts'))
  const texts = paths.map((path) => ({ path: join(sources, path), whole: readFileSync(join(sources, path), 'utf8') }))
  const matches = texts.flatMap((text) => Array.from({ length: text.whole.split(code).length - 1 }, () => text))
  const [match] = matches
  if (match === undefined || matches.length > 1) {
    throw new Error(`The sources of ${home} have this in ${matches.length} places, expected one:\n${code}`)
  }
  const mutated = match.whole.replace(code, () => replacement)
  stripTypeScriptTypes(mutated)
  return { ...match, mutated }
}

export interface Mutation {
  readonly path: string
  readonly whole: string
  readonly mutated: string
}

/** As a reader would say it. */
export function describe(catcher: Catcher): string {
  switch (catcher.kind) {
    case 'test':
      return `${catcher.file}, ${catcher.name}`
    case 'histories': {
      const { simulator, from, count, given = [] } = catcher
      const mix = given.map((value) => ` --with ${value}`).join('')
      return `the histories of ${simulator} --from ${from} --seeds ${count}${mix}`
    }
    case 'search':
      return `the search of "${catcher.scenario}"`
  }
}
