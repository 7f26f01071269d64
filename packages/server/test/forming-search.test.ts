// Random histories of `FormingModel`. FORMING_SEEDS=10000 runs more of them, and SEED sets the first seed.
import { SeededRandom } from '@verdict/runtime/simulated'
import { expect, test } from 'vitest'
import { emptyVolume, FormingModel, type Machine, UndetectedCopy, type Volume } from './forming-model.ts'

const seeds = Number(process.env['FORMING_SEEDS'] ?? 60)
const firstSeed = Number(process.env['SEED'] ?? 1)

const faultTicks = 150

/** Time for the servers to complete the group, or to ask the operator. */
const restTicks = 80

/**
 * `single`: a volume is lost or goes back only while the group is complete, so no operator is ever needed. `any`: at
 * any time, beside all other faults.
 */
type Losses = 'single' | 'any'

/** The problems whose remedy discards stores or decisions. */
const drasticProblems = ['no-store', 'lost-majority', 'restored-beside-old', 'no-common-member']

class History {
  readonly model: FormingModel
  readonly #random: SeededRandom
  readonly #losses: Losses
  readonly #copies: { readonly name: string; readonly volume: Volume }[] = []
  /** A second server with the name of another one. */
  #twin: Machine | undefined

  constructor(seed: number, size: number, losses: Losses) {
    this.#random = new SeededRandom(seed, `${size} ${losses}`)
    this.#losses = losses
    this.model = new FormingModel(this.#random, size)
  }

  run(): void {
    const { model } = this
    const faultRate = this.#random.pick([0.03, 0.1, 0.3])
    model.crashRate = this.#random.pick([0, 0.003, 0.02])
    if (this.#losses === 'any' && this.#random.chance(0.3)) model.earlierRelease.add(this.#random.pick(model.peers))
    for (let tick = 0; tick < faultTicks; tick += 1) {
      for (const machine of model.machines) if (!machine.process && this.#random.chance(0.3)) model.start(machine)
      if (this.#random.chance(faultRate)) this.#fault(this.#random.pick(model.machines))
      const { name, volume } = this.#random.pick(model.machines)
      if (this.#random.chance(0.2)) this.#copies.push({ name, volume })
      model.tick()
    }
    const isComplete = this.#rest()
    const needless = this.#losses === 'single' && drasticProblems.find((code) => model.seen.has(code))
    if (needless) throw new Error(`A server reports ${needless}, although no operator is needed.`)
    if (isComplete) return
    if (this.#losses === 'single') throw new Error('The group stays incomplete, although it has a majority.')
    if (!model.asksOperator) throw new Error('The group stays incomplete, and no server asks the operator.')
    this.#repair()
    if (!this.#rest()) throw new Error('The group stays incomplete after the remedy of the runbook.')
  }

  #fault(machine: Machine): void {
    const model = this.model
    const random = this.#random
    const copy = random.pick([{ volume: emptyVolume }, ...this.#copies.filter(({ name }) => name === machine.name)])
    const mayLose = this.#losses === 'any' || (model.isComplete && model.peers.length > 1)
    const crash = (): void => {
      machine.process = undefined
    }
    const mount = (volume: Volume) => (): void => {
      if (!mayLose) return
      crash()
      machine.volume = volume
      model.mayHaveOldMajority ||= volume.store !== undefined && model.logs.length > 1
    }
    const faults = [
      crash,
      () => model.cut(machine, random.pick(model.machines), random.integer(1, 30)),
      () => model.machines.map((other) => model.cut(other, machine, 12)),
      () => random.chance(0.3) && model.grow(Math.min(5, model.peers.length + 2)),
      () => mayLose && this.#replaceCutOff(machine),
      () => this.#stopTwin(),
      mount(emptyVolume),
      mount(copy.volume),
      mount(copy.volume),
    ]
    random.pick(this.#losses === 'any' ? [...faults, () => this.#disaster(machine, copy.volume)] : faults)()
  }

  #disaster(machine: Machine, copy: Volume): void {
    const model = this.model
    const random = this.#random
    const group = model.logs.findLast(({ hasRun }) => hasRun)?.group
    const loseAll = (): void => {
      for (const each of model.machines) Object.assign(each, { process: undefined, volume: emptyVolume })
      model.wanted = random.chance(0.3) ? group : undefined
      model.mayFound = random.chance(0.6)
    }
    const startTwin = (): void => {
      this.#stopTwin()
      this.#twin = { name: machine.name, volume: random.pick([emptyVolume, copy, machine.volume]) }
      model.machines.push(this.#twin)
      model.mayHaveOldMajority = true
    }
    const loseManifest = (): void => {
      Object.assign(machine, { process: undefined, volume: { ...machine.volume, hasManifest: false } })
    }
    const restore = (): unknown => group && model.restore(machine, group)
    random.pick([loseAll, startTwin, startTwin, loseManifest, restore, restore])()
  }

  /** The operator takes a machine for dead and replaces it, but it keeps running, and later meets its successor. */
  #replaceCutOff(machine: Machine): void {
    const { model } = this
    if (machine === this.#twin) return
    this.#stopTwin()
    this.#twin = machine
    model.machines.push({ name: machine.name, volume: emptyVolume })
    model.mayHaveOldMajority ||= this.#losses === 'any'
    const forTicks = this.#random.integer(5, 40)
    for (const other of model.machines.filter((each) => each !== machine)) {
      model.cut(machine, other, forTicks)
      model.cut(other, machine, forTicks)
    }
  }

  #stopTwin(): void {
    if (this.#twin !== undefined) this.#twin.process = undefined
    this.model.machines = this.model.machines.filter((machine) => machine !== this.#twin)
  }

  /** Ends all faults, and returns whether the group becomes complete. */
  #rest(): boolean {
    const { model } = this
    model.crashRate = 0
    model.heal()
    this.#stopTwin()
    for (const machine of model.machines) if (machine.process?.card.peers !== model.peers) model.start(machine)
    let askedFor = 0
    for (let tick = 0; tick < restTicks && !model.isComplete; tick += 1) {
      model.tick()
      askedFor = model.asksOperator ? askedFor + 1 : 0
      if (this.#losses === 'any' && askedFor > restTicks / 3) break
    }
    return model.isComplete
  }

  /** Restores the group on one server, and gives the others empty volumes. */
  #repair(): void {
    const { model } = this
    for (const machine of model.machines) Object.assign(machine, { process: undefined, volume: emptyVolume })
    model.restore(this.#random.pick(model.machines), model.wanted ?? 'group-0')
  }
}

/** Returns what the histories have reached. */
function search(size: number, losses: Losses): readonly string[] {
  const seen = new Set<string>()
  let undetected = 0
  for (let seed = firstSeed; seed < firstSeed + seeds; seed += 1) {
    const history = new History(seed, size, losses)
    try {
      history.run()
    } catch (cause) {
      const steps = history.model.machines.map(({ process }) => JSON.stringify([process?.step, process?.card]))
      if (!(cause instanceof UndetectedCopy))
        throw new Error(`Seed ${seed}: ${String(cause)}\n${steps.join('\n')}`, { cause })
      undetected += 1
    }
    for (const each of history.model.seen) seen.add(each)
  }
  expect(undetected).toBeLessThan(seeds / 2)
  return [...seen]
}

const options = { timeout: 180_000 + seeds * 1_000 }

test.for([1, 3, 5])(
  '%i servers complete their group by themselves after crashes and single losses',
  options,
  (size) => {
    expect(search(size, 'single')).toEqual(expect.arrayContaining(['found', 'join', 'promote', 'set-aside']))
  },
)

test.for([1, 3, 5])('%i servers never vote twice or form a second group, whatever is lost', options, (size) => {
  const problems = size === 1 ? ['same-name'] : ['same-name', 'no-store', 'lost-majority', 'restored-beside-old']
  expect(search(size, 'any')).toEqual(expect.arrayContaining(problems))
})

test('a server asks the operator if a replaced volume hides the loss of the majority', () => {
  const history = new History(209_202_700, 3, 'any')
  history.run()
  expect(history.model.seen).toContain('different-voters')
})
