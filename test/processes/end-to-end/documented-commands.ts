import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Shop } from '../../../infra/shop/shop.ts'
import { type Ended, verdictUnder } from '../../../packages/cli/test/replica/replica.ts'

const folder = join(import.meta.dirname, '..', '..', '..', 'docs', 'operate')
const manual = globSync('**/*.md', { cwd: folder })
  .map((page) => readFileSync(join(folder, page), 'utf8'))
  .join('\n')

/** The text of the shell code that a page in docs/operate shows under `<!-- name -->`. */
export function documentedScript(name: string): string {
  const block = new RegExp(`<!-- ${name} -->\n\`\`\`sh\n([^]*?)\`\`\``).exec(manual)?.[1]
  if (block === undefined) throw new Error(`No page in docs/operate has a code block that is marked as ${name}.`)
  return block
}

/**
 * The commands that a page in docs/operate shows under `<!-- name -->`, each as its words, with this id substituted for
 * `ID`.
 */
export function documentedCommands(name: string, id = 'ID'): string[][] {
  return documentedScript(name)
    .trimEnd()
    .split('\n')
    .map((line) => [...line.matchAll(/"([^"]*)"|(\S+)/g)].map(([, quoted, bare]) => quoted ?? bare ?? ''))
    .map((words) => words.map((word) => (word === 'ID' ? id : word)))
}

/** Runs a command of the page against a shop, as an operator would. */
export function run(shop: Shop, [program, ...words]: readonly string[]): Promise<Ended> {
  if (program !== 'verdict') throw new Error(`Expected a command of verdict, found ${program}.`)
  return verdictUnder({ VERDICT_NATS_URL: shop.nats.url, VERDICT_OWNER: 'ops', NO_COLOR: '1' }, ...words)
}
