// Reads the text form of mutants, which README.md describes.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { biases } from '../simulation/biases.ts'
import type { Catcher, Mutant } from './mutant.ts'

const heading = /^([a-z]+)(?: ([RCH]\d+))?: (.+)$/

/**
 * @param file names the text in errors
 * @throws Error for a line that has no meaning, and for a mutant without code or without a catcher
 */
export function parseMutants(text: string, file: string): readonly Mutant[] {
  return text
    .split(/\n{2,}/)
    .map((block) => block.split('\n').filter((line) => line !== '' && !line.startsWith('#')))
    .filter((lines) => lines.length > 0)
    .map(([first = '', ...lines]) => {
      try {
        return parseMutant(first, lines)
      } catch (cause) {
        throw new Error(`The mutant "${first}" in ${file} cannot be read.`, { cause })
      }
    })
}

function parseMutant(first: string, lines: readonly string[]): Mutant {
  const [, home, rule, fault] = heading.exec(first) ?? []
  if (home === undefined || fault === undefined) throw new Error('Expected "PACKAGE: FAULT" or "PACKAGE RULE: FAULT".')
  const unknown = lines.find((line) => !/^[-+>](?: |$)/.test(line) && line !== 'sample')
  if (unknown !== undefined) throw new Error(`Expected "- ", "+ ", "> " or "sample" at the start of: ${unknown}`)
  const marked = (mark: string): string[] => lines.filter((line) => line[0] === mark).map((line) => line.slice(2))
  const [code, replacement, caughtBy] = [marked('-').join('\n'), marked('+').join('\n'), marked('>').map(parseCatcher)]
  if (code === '' || caughtBy.length === 0) throw new Error('Expected a line with "-" and a line with ">".')
  return {
    package: home,
    ...(rule && { rule }),
    fault,
    code,
    replacement,
    caughtBy,
    isSample: lines.includes('sample'),
  }
}

function parseCatcher(line: string): Catcher {
  const [, path, name] = /^(\S+\/\S+): (.*)$/.exec(line) ?? []
  if (path !== undefined && name !== undefined) return { kind: 'test', file: testFileOf(path), name }
  const [, scenario] = /^search (.+)$/.exec(line) ?? []
  if (scenario !== undefined) return { kind: 'search', scenario }
  const [, simulator, from, count, mix = ''] =
    /^(\S+\.ts) --from (\d+) --seeds (\d+)((?: --with \S+=\S+)*)$/.exec(line) ?? []
  if (simulator !== undefined) {
    const given = Array.from(mix.matchAll(/--with (\S+)/g), ([, value = '']) => value)
    return { kind: 'histories', simulator, from: Number(from), count: Number(count), given }
  }
  const [, biasName, firstSeed] = /^bias (.+?)(?: --from (\d+))?$/.exec(line) ?? []
  const [, bias] = Object.entries(biases).find(([known]) => known === biasName) ?? []
  if (bias === undefined) throw new Error(`Expected a test, a simulator, a known bias or a search in: ${line}`)
  const given = bias.given.map(([key, value]) => `${key}=${value}`)
  return {
    kind: 'histories',
    simulator: 'test/simulation/simulate.ts',
    from: Number(firstSeed ?? bias.from),
    count: bias.seeds,
    given,
  }
}

/** A path has no ending, so that its file can move to another set of tests. */
function testFileOf(path: string): string {
  const files = [path, `${path}.timed`].flatMap((stem) =>
    ['', '.integration', '.slow'].map((set) => `${stem}${set}.test.ts`),
  )
  return files.find((file) => existsSync(join(import.meta.dirname, '..', '..', file))) ?? `${path}.test.ts`
}
