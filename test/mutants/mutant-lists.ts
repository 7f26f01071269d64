import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Mutant } from './mutant.ts'
import { parseMutants } from './mutant-text.ts'

const folder = join(import.meta.dirname, 'lists')

/** All mutants, by the names of their folders, which `npm run lab -- mutants` takes. */
export const lists: Readonly<Record<string, readonly Mutant[]>> = Object.fromEntries(
  readdirSync(folder)
    .toSorted()
    .map((name) => [name, readList(name)]),
)

function readList(name: string): readonly Mutant[] {
  const files = readdirSync(join(folder, name))
    .toSorted()
    .map((file) => join(folder, name, file))
  return files.flatMap((file) => parseMutants(readFileSync(file, 'utf8'), file))
}
