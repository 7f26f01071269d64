/** The fields of the JSON that commands print, on which scripts rely. `verdict/cli` exports the types. */
export const releasedFields = {
  RunningDev: ['url', 'broker', 'group', 'manifest', 'replicas', 'console', 'pid'],
  MadeGroup: ['group', 'manifest', 'replicas[].replica', 'replicas[].dataFolder', 'replicas[].start'],
  AddedReplica: ['group', 'replica', 'manifest', 'dataFolder', 'start'],
  SavedGroup: ['group', 'replica', 'folder', 'lastDecision'],
  SystemBackup: ['version', 'group', 'takenAt', 'lastDecision', 'dumps', 'excluded', 'ignoredGroups'],
  ReplicaStatus: [
    'replica',
    'standing',
    'answered',
    'why',
    'role',
    'leader',
    'term',
    'lastIndex',
    'commitIndex',
    'appliedIndex',
    'epoch',
    'horizon',
    'unsettled',
    'underway',
    'hazardous',
    'troubles',
    'oldestMs',
    'format',
    'newestFormat',
    'sessions',
    'claims',
    'silent',
    'version',
  ],
} as const

const holder = { owner: 'billing', process: 'host-7, pid 17', token: 1, ageMs: 90_000 }

/** Examples of the output that has no exported type, by command. docs/reference/cli.md lists these fields. */
export const releasedOutputs = {
  'group permissions': {
    group: 'main_x',
    users: [{ user: 'main-n1', roles: ['replica'], additionalRoles: ['operator'], publish: ['a'], subscribe: ['b'] }],
  },
  'lock list': { group: 'main_x', locks: [{ name: 'recount', holders: [{ ...holder, value: null }], waiting: 1 }] },
  'election show': { group: 'main_x', elections: [{ name: 'run', leader: { ...holder, value: 'a' }, waiting: 0 }] },
  'service list': { group: 'main_x', services: [{ name: 'render', instances: [{ ...holder, value: 'a' }] }] },
  'setting get': { name: 'routing', value: 'south', revision: 1 },
} as const

/** The paths of all fields inside a value, as `replicas[].start`. */
export function fieldsIn(value: unknown): readonly string[] {
  return shapeOf(value).map((line) => line.slice(1).replace(/(\[\])?: \w+$/, ''))
}

/** Every field by its path, with the type of its value; the first item of a list stands for all. */
export function shapeOf(value: unknown, path = ''): string[] {
  if (Array.isArray(value)) return shapeOf(value[0], `${path}[]`)
  if (typeof value !== 'object' || value === null) return [`${path}: ${value === null ? 'null' : typeof value}`]
  return Object.entries(value).flatMap(([key, inner]) => shapeOf(inner, `${path}.${key}`))
}
