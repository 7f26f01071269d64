import type { Declarations } from './declarations.ts'

/** The packages whose names are explained. */
const packages = [
  'service',
  'client',
  'participant',
  'postgres',
  'mysql',
  'lmdb',
  'http',
  'nestjs',
  'testing',
  'telemetry',
  'raft',
  'cli',
]

export function indexOf(home: string): string {
  return `packages/${home}/src/index.ts`
}

/** The entry point from which a service imports the names of a package. */
export function entryOf(home: string): string {
  return ['service', 'client', 'participant'].includes(home) ? 'verdict' : `verdict/${home}`
}

/** The first package that exports a name. */
export function homeOf(name: string, declarations: Declarations): string {
  const home = packages.find((one) => declarations.namesOf(indexOf(one)).includes(name))
  if (home === undefined) throw new Error(`no package exports ${name}`)
  return home
}
