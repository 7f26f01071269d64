import { delimiter, parse } from 'node:path'
import { defaultHttpPort } from '@verdict/server'

/** Options of the command that starts a replica. */
export interface Started {
  readonly replica: string
  readonly manifest: string
  readonly dataFolder: string
  /**
   * Index of the replica among those of one machine, each of which needs its own port. The first one has the default
   * port.
   */
  readonly nth?: number
}

/** Returns the shell command that starts a replica. */
export function startCommand({ replica, manifest, dataFolder, nth = 0 }: Started): string {
  const start = ['replica', '--replica', replica, '--group-file', manifest, '--data-folder', dataFolder]
  if (nth > 0) start.push('--http-port', String(defaultHttpPort + nth))
  return `${program()} ${start.map(shellWord).join(' ')}`
}

/**
 * Describes how to add NATS users before a new replica starts.
 * @param alone the only replica of a group that is not running. A running group reports its members instead, because
 *   the manifest has only the first ones, and later members would lose their permissions
 */
export function describeRights(alone?: { readonly manifest: string; readonly replica: string }): string {
  const members = alone && ` --manifest ${shellWord(alone.manifest)} --replicas ${alone.replica}`
  return `If NATS has a user for each replica, first run this command with all your service and operator names, and load its output into the NATS servers:
  ${program()} group permissions${members ?? ''} --participants NAMES --clients NAMES --operators NAMES
`
}

/**
 * Returns how to call this command line: by npm's script in a clone, by its name if it is on PATH, and else by `npx`.
 * With a global installation `npx` may not find it, and would try to download a package.
 */
export function program(): string {
  const { npm_lifecycle_event: script, npm_command: byNpm, PATH = '' } = process.env
  if (script === 'verdict') return 'npm run -s verdict --'
  const { dir, name } = parse(process.argv[1] ?? '')
  const isFound = byNpm === undefined && name === 'verdict' && PATH.split(delimiter).includes(dir)
  return isFound ? 'verdict' : 'npx verdict'
}

function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`
}
