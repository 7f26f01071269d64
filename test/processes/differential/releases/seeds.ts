import { generate, layersOf, randomNumbers, seedsPerLayers, setupOf } from '../generator.ts'
import { layersFor } from '../layers.ts'
import { activeLayerKinds, everyStep, isRace, type Layer, type Program, type Traits } from '../programs.ts'

/** The program of a seed. Every fifth seed gives a race in which all steps belong to one inner transaction. */
export function programOf(server: string, library: string, seed: number, traits: Traits): Program {
  const pair = `${server} ${library}`
  const setup = { ...setupOf(pair, seed, traits.isPostgres), layers: chooseLayers(pair, library, seed, traits) }
  for (let attempt = 1; ; attempt += 1) {
    const program = generate(`${pair} releases ${seed} ${attempt}`, traits, setup)
    const chosen = seed % 5 === 0 ? asOneTransaction(program) : program
    if (chosen !== undefined) return chosen
  }
}

function chooseLayers(pair: string, library: string, seed: number, { isPostgres }: Traits): Layer[] {
  const recording = layersFor(library)
  if (recording.length === 0) return []
  const below = randomNumbers(`${pair} active layers ${Math.floor((seed - 1) / seedsPerLayers)}`)
  const left = activeLayerKinds.filter((layer) => isPostgres || (layer !== 'two-sets' && layer !== 'reset-all'))
  const active = Array.from({ length: below(3) }).flatMap(() => left.splice(below(left.length), 1))
  return [...active, ...(below(3) === 0 ? layersOf(pair, seed, recording) : [])]
}

/** Moves the earlier statements of a race before its lock. On a pool, that is right at READ COMMITTED. */
function asOneTransaction(program: Program): Program | undefined {
  const units = program.strands.flat()
  const last = units.at(-1)
  if (!isRace(program) || last?.steps[0]?.kind !== 'guard') return undefined
  const earlier = everyStep(units).filter(({ kind }) => kind === 'survey' || kind === 'note' || kind === 'book')
  return { ...program, strands: [[{ ...last, level: 'read committed', steps: [...earlier, ...last.steps] }]] }
}
