import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'
import { biases } from '../simulation/biases.ts'
import type { Overrides } from '../simulation/history-config.ts'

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
      /** Values that the simulator is given for all of them. */
      readonly given?: Overrides
    }
  | { readonly kind: 'search'; readonly scenario: string }

/** A rule taken out of the sources on purpose. */
export interface Mutant {
  /** What the sources do without the rule. */
  readonly fault: string
  /** The package that has the rule. */
  readonly package: string
  /** The text that is replaced. It stands in one place of the package's sources, wherever that is. */
  readonly code: string
  readonly replacement: string
  /** Each of them fails with the mutant, and passes without it. */
  readonly caughtBy: readonly Catcher[]
}

/** A test, by the path of its file without the ending that names its set, and the end of its own name. */
export function inFile(path: string, name: string): Catcher {
  const files = [path, `${path}.timed`].flatMap((stem) =>
    ['', '.integration', '.slow'].map((set) => `${stem}${set}.test.ts`),
  )
  const file = files.find((candidate) => existsSync(join(import.meta.dirname, '..', '..', candidate)))
  return { kind: 'test', file: file ?? `${path}.test.ts`, name }
}

/** A test of a package, by package and name of its file, without `.test.ts`, and the end of its own name. */
export function test(file: string, name: string): Catcher {
  const [home = '', ...path] = file.split('/')
  return inFile(`packages/${home}/test/${path.join('/')}`, name)
}

/** An attack on the whole system, by the name of its file and the end of its own name. */
export function attack(file: string, name: string): Catcher {
  return { kind: 'test', file: `test/simulation/attacks/${file}.test.ts`, name }
}

/** What the contract with a store asks of one. */
export function conformance(store: string, title: string): Catcher {
  return inFile(`packages/testing/test/conformance/${store}`, title)
}

/**
 * Histories of the whole system that have something all the time.
 * @param firstSeed for a fault that the usual seeds of this mix do not reach
 */
export function histories(bias: keyof typeof biases, firstSeed?: number): Catcher {
  const { from: usual, seeds: count, given } = biases[bias]
  const from = firstSeed ?? usual
  return { kind: 'histories', simulator: 'test/simulation/simulate.ts', from, count, given }
}

/** A scenario of `test/protocol`, by its name. */
export function search(scenario: string): Catcher {
  return { kind: 'search', scenario }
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
      const mix = given.map(([name, value]) => ` --with ${name}=${value}`).join('')
      return `the histories of ${simulator} --from ${from} --seeds ${count}${mix}`
    }
    case 'search':
      return `the search of "${catcher.scenario}"`
  }
}
