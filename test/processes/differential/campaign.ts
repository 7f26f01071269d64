import { isDeepStrictEqual } from 'node:util'
import { allowedDifference } from './allowed-differences.ts'
import { type CheckResult, checkProgram, type Finding, passes } from './check.ts'
import type { Server } from './database.ts'
import { generate, layersOf, setupOf, shrink } from './generator.ts'
import { layersFor } from './layers.ts'
import { librariesOf } from './libraries.ts'
import { parse, show } from './notation.ts'
import type { Program, Setup, Traits } from './programs.ts'
import { openSubject } from './subject.ts'

/** A range of seeds for one library. */
export interface Campaign {
  readonly server: Server
  readonly library: string
  readonly from: number
  readonly seeds: number
  /** Whether the seeds put random layers above the pool. */
  readonly hasLayers?: boolean
  /** Programs in the notation of `show`, which run in addition to the seeds. */
  readonly programs?: readonly string[]
  /** How many failures of each finding are shrunk and described. */
  readonly examples: number
  readonly onProgram?: (line: string) => void
}

export interface Report {
  readonly counts: Partial<Record<Finding, number>>
  /** Descriptions of failures, with their seeds and shrunk programs. Empty if all programs passed. */
  readonly failures: readonly string[]
}

/** A program that is made once its service has started. */
interface Entry {
  readonly name: string
  readonly setup: Setup
  readonly make: (traits: Traits) => Program
}

/**
 * A program takes milliseconds, or a few lock timeouts. This is less than the budget of a transaction, so a hang cannot
 * pass as a refusal.
 */
const hangMs = 8_000
/** A campaign ends after this many hangs, because each takes seconds and leaves its connections open. */
const maxHangs = 3
/** After this time the shrinker reports the smallest program that it has found. */
const shrinkMs = 15_000

/** Generates and checks programs. */
export async function runCampaign(campaign: Campaign): Promise<Report> {
  const { server, library, examples, onProgram } = campaign
  const open = librariesOf(server.name)[library]
  if (open === undefined) throw new Error(`There is no library ${library} for ${server.name}.`)
  const entries = entriesOf(campaign)
  if (entries[0] === undefined) throw new Error('The campaign has no programs.')
  let subject = await openSubject(server, open, entries[0].setup)

  const checkSafely = async (program: Program): Promise<CheckResult> => {
    if (!isDeepStrictEqual(program.setup, subject.setup)) {
      await subject.close()
      subject = await openSubject(server, open, program.setup)
    }
    const { checkResult, isUsable } = await checkWithinLimit(() => checkProgram(subject, program))
    // The old subject is abandoned: its code may still hold locks and clients, so closing it could hang too.
    if (!isUsable) subject = await openSubject(server, open, program.setup)
    return checkResult
  }

  const describe = async (program: Program, first: CheckResult): Promise<string> => {
    const endMs = performance.now() + shrinkMs
    let { detail } = first
    const smallest = await shrink(program, async (simpler) => {
      if (performance.now() > endMs) return false
      const checkResult = await checkSafely(simpler)
      if (checkResult.finding === first.finding) detail = checkResult.detail
      return checkResult.finding === first.finding
    })
    return `${show(smallest)}${detail === undefined ? '' : `\n    ${detail}`}`
  }

  const counts: Report['counts'] = {}
  const failures: string[] = []
  for (const { name, make } of entries) {
    if (counts.hang === maxHangs) break
    const program = make(subject.traits)
    const checkResult = await checkSafely(program)
    const { finding } = checkResult
    const count = (counts[finding] ?? 0) + 1
    counts[finding] = count
    onProgram?.(`${name}, ${finding}: ${show(program)}${checkResult.detail ? `\n    ${checkResult.detail}` : ''}`)
    if (count <= examples && !passes.some((pass) => pass === finding))
      failures.push(`${finding}, ${name}: ${await describe(program, checkResult)}`)
  }
  await subject.close()
  return { counts, failures }
}

/** Programs with the same set-up follow each other, so that each service starts once. */
function entriesOf({ server, library, from, seeds, hasLayers, programs = [] }: Campaign): Entry[] {
  const pair = `${server.name} ${library}`
  const generated = Array.from({ length: seeds }, (_, at): Entry => {
    const seed = from + at
    const layers = hasLayers ? layersOf(pair, seed, layersFor(library)) : []
    const setup = { ...setupOf(pair, seed, server.name === 'postgres'), layers }
    const make = seed % 2 === 0 ? generateHarmless : generate
    return { name: `seed ${seed}`, setup, make: (traits) => make(`${pair} ${seed}`, traits, setup) }
  })
  const given = programs
    .map(parse)
    .map((program, at): Entry => ({ name: `program ${at + 1}`, setup: program.setup, make: () => program }))
  return [...Map.groupBy([...generated, ...given], ({ setup }) => JSON.stringify(setup)).values()].flat()
}

/**
 * Generates a program that Verdict must run. Every second seed gives one, because a refusal hides the rest of a
 * program.
 */
function generateHarmless(seed: string, traits: Traits, setup: Setup): Program {
  for (let attempt = 1; ; attempt += 1) {
    const program = generate(`${seed} ${attempt}`, traits, setup)
    if (allowedDifference(program, traits) === undefined) return program
  }
}

/**
 * Also reports a hang, and an error that the check or a callback throws. After these the state of the subject is
 * unknown.
 */
export async function checkWithinLimit(
  check: () => Promise<CheckResult>,
): Promise<{ readonly checkResult: CheckResult; readonly isUsable: boolean }> {
  const broken = Promise.withResolvers<CheckResult>()
  const onError = (error: unknown): void =>
    broken.resolve({ finding: 'unexpected error', detail: String(error instanceof Error ? error.stack : error) })
  const timer = setTimeout(() => broken.resolve({ finding: 'hang' }), hangMs)
  process.on('uncaughtException', onError)
  try {
    return await Promise.race([
      broken.promise.then((checkResult) => ({ checkResult, isUsable: false })),
      check().then(
        (checkResult) => ({ checkResult, isUsable: true }),
        async (error: unknown) => {
          onError(error)
          return { checkResult: await broken.promise, isUsable: false }
        },
      ),
    ])
  } finally {
    clearTimeout(timer)
    process.off('uncaughtException', onError)
  }
}
