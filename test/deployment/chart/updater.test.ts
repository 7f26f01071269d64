import { describe, expect, test } from 'vitest'

interface Step {
  readonly action: 'delete' | 'evict' | 'wait' | 'done'
  readonly pod?: object
}

const updater: { nextStep(pods: readonly object[], size: number, revision: string): Step } = await import(
  new URL('../../../infra/deploy/helm/files/updater.mjs', import.meta.url).href
)

const conditions = ['ready', 'unready', 'crashing', 'exited', 'terminating'] as const
const states = ['missing', ...conditions.flatMap((condition) => [`old ${condition}`, `new ${condition}`])]

function podOf(state: string, index: number): object | undefined {
  const [revision, condition] = state.split(' ')
  if (condition === undefined) return undefined
  const isTerminating = condition === 'terminating'
  return {
    metadata: {
      name: `verdict-${index}`,
      labels: { 'controller-revision-hash': revision },
      ...(isTerminating && { deletionTimestamp: '2026-01-01T00:00:00Z' }),
    },
    status: {
      conditions: [{ type: 'Ready', status: condition === 'ready' || isTerminating ? 'True' : 'False' }],
      containerStatuses: [
        { state: { crashing: { waiting: {} }, exited: { terminated: {} } }[condition] ?? { running: {} } },
      ],
    },
  }
}

/** The updater's action for pods in these states, and the number of the pod that it chooses, or -1. */
function stepFor(group: readonly string[]): [action: Step['action'], index: number] {
  const pods = group.map(podOf)
  const { action, pod } = updater.nextStep(
    pods.filter((each) => each !== undefined),
    group.length,
    'new',
  )
  return [action, pod === undefined ? -1 : pods.indexOf(pod)]
}

function groupsOf(size: number): string[][] {
  return size === 0 ? [[]] : groupsOf(size - 1).flatMap((group) => states.map((state) => [...group, state]))
}

describe.each([3, 5])('in every state of %i pods, the updater', (size) => {
  const cases = groupsOf(size).map((group) => {
    const [action, index] = stepFor(group)
    const othersReady = group.filter((state, other) => other !== index && state.endsWith(' ready')).length
    return { group, action, chosen: group[index], othersReady }
  })

  test('stops a running pod only if it is outdated, and a majority is ready without it', () => {
    const stopping = cases.filter(({ chosen }) => chosen !== undefined && chosen !== 'old crashing')
    expect(new Set(stopping.map(({ chosen }) => chosen))).toEqual(new Set(['old ready', 'old unready']))
    expect(stopping.find(({ othersReady }) => othersReady <= size / 2)).toBeUndefined()
  })

  test('stops a ready pod only by an eviction, and only if all others are ready', () => {
    const stopping = cases.filter(({ chosen }) => chosen === 'old ready')
    expect(stopping).toHaveLength(2 ** size - 1)
    expect(stopping.find(({ action, othersReady }) => action !== 'evict' || othersReady < size - 1)).toBeUndefined()
  })

  const isBad = (group: readonly string[]): boolean => group.includes('new crashing') || group.includes('new exited')

  test('does not wait while an outdated pod crashes, unless the update is bad', () => {
    const repairable = cases.filter(({ group }) => group.includes('old crashing') && !isBad(group))
    expect(repairable.find(({ action }) => action !== 'delete')).toBeUndefined()
  })

  test('gives a bad update to no further pod', () => {
    expect(cases.find(({ group, action }) => isBad(group) && action !== 'wait')).toBeUndefined()
  })

  test('is done only when all pods are new and ready', () => {
    const done = cases.filter(({ action }) => action === 'done').map(({ group }) => group)
    expect(done).toEqual([Array.from({ length: size }, () => 'new ready')])
  })
})
