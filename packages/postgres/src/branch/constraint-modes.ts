/** Whether constraints are deferred, by the names in SET CONSTRAINTS, which include `all`. */
export type Modes = ReadonlyMap<string, boolean>

const setConstraints = /\bset\s+constraints\s(.*?)(?:\s(deferred|immediate)\b|$)/is

/** The modes after a command. Undefined unless it is SET CONSTRAINTS. */
export function modesAfter(text: string, earlier: Modes): Modes | undefined {
  const [, list, mode] = setConstraints.exec(text) ?? []
  if (list === undefined || mode === undefined) return undefined
  const names = list.split(',').map((name) => plainName(name.slice(name.lastIndexOf('.') + 1)))
  const isDeferred = mode.toLowerCase() === 'deferred'
  return new Map([...(names.includes('all') ? [] : earlier), ...names.map((one) => [one, isDeferred] as const)])
}

/** Whether a constraint is deferred. Undefined if no command has named it. */
export function modeOf(name: string, modes: Modes): boolean | undefined {
  return modes.get(plainName(name)) ?? modes.get('all')
}

export function plainName(name: string): string {
  return name.replaceAll('"', '').trim().toLowerCase()
}
