import {
  activeLayerKinds,
  cellKinds,
  kinds,
  type Level,
  layerKinds,
  levels,
  locations,
  type Program,
  type Step,
  variants,
} from './programs.ts'

const lazyQuery = 'return a lazy query'
const oneWord = (level: Level): string => level.replace(' ', '-')

/**
 * A program on one line, such as
 * `local, pool at read-committed, aborts: transaction.serializable(lock0(pause) throw) | add0`.
 */
export function show(program: Program): string {
  const { setup, location, branchLevel, isTwoPhase, aborts, hasHooks, returnsQuery, strands } = program
  const flags = [
    location,
    `pool at ${oneWord(setup.poolLevel)}`,
    branchLevel && `branch at ${oneWord(branchLevel)}`,
    setup.statementSavepoints && 'statement savepoints',
    ...setup.layers,
    isTwoPhase && 'two-phase',
    aborts && 'aborts',
    hasHooks && 'hooks',
  ]
  const code = returnsQuery ? lazyQuery : strands.map((units) => units.map(showStep).join(' ')).join(' | ')
  return `${flags.filter(Boolean).join(', ')}: ${code}`
}

function showStep({ kind, variant, level, readOnly, cell, throws, steps }: Step): string {
  const name = [
    `${kind}${cellKinds.includes(kind) ? cell : ''}`,
    variant,
    level && oneWord(level),
    readOnly && 'read-only',
  ]
  const inner = [...steps.map(showStep), ...(throws ? ['throw'] : [])]
  return `${name.filter(Boolean).join('.')}${inner.length > 0 ? `(${inner.join(' ')})` : ''}`
}

/**
 * The inverse of `show`.
 * @throws if `show` would not print exactly this text
 */
export function parse(text: string): Program {
  const [head = '', code = ''] = text.split(': ')
  const flags = head.split(', ')
  const levelOf = (owner: string): Level | undefined =>
    levels.find((level) => flags.includes(`${owner} at ${oneWord(level)}`))
  let ids = 0

  const parseSteps = (words: string[]): Pick<Step, 'steps' | 'throws'> => {
    const steps: Step[] = []
    let throws = false
    for (let word = words.shift(); word !== undefined && word !== ')'; word = words.shift()) {
      const [name = '', ...options] = word.replace('(', '').split('.')
      const kind = kinds.find((known) => known === name.replace(/\d$/, ''))
      throws ||= word === 'throw'
      if (kind === undefined) continue
      ids += 1
      steps.push({
        kind,
        id: ids,
        cell: name.endsWith('1') ? 1 : 0,
        variant: Object.entries(variants)
          .flatMap(([owner, names]) => (owner === kind ? names : []))
          .find((variant, at, all) => options.includes(variant) || at === all.length - 1),
        level: levels.find((level) => options.includes(oneWord(level))),
        readOnly: options.includes('read-only'),
        ...parseSteps(word.endsWith('(') ? words : []),
      })
    }
    return { steps, throws }
  }

  const strands = code === lazyQuery ? [] : code.split('|')
  const program: Program = {
    setup: {
      poolLevel: levelOf('pool') ?? 'read committed',
      statementSavepoints: flags.includes('statement savepoints'),
      layers: flags.flatMap((flag) => [...layerKinds, ...activeLayerKinds].filter((layer) => layer === flag)),
    },
    location: locations.find((location) => flags.includes(location)) ?? 'local',
    branchLevel: levelOf('branch'),
    isTwoPhase: flags.includes('two-phase'),
    aborts: flags.includes('aborts'),
    hasHooks: flags.includes('hooks'),
    returnsQuery: code === lazyQuery,
    strands: strands.map((strand) => parseSteps(strand.match(/[^\s()]+\(?|\)/g) ?? []).steps),
  }
  if (show(program) !== text) throw new Error(`This is not a program. The nearest one is: ${show(program)}`)
  return program
}
