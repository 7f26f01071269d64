import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parse } from 'yaml'
import { sources, valueBehind } from '../../repository/sources.ts'

const folder = join(import.meta.dirname, '../../../infra/deploy')

/** Reads a file of infra/deploy. */
export function deployed(file: string): string {
  return readFileSync(join(folder, file), 'utf8')
}

/** Variables of a process. */
export type Environment = Readonly<Record<string, string>>

/** What each instruction of the Dockerfile does, by name. If one occurs twice, the last counts. */
export function image(): {
  readonly instructions: Readonly<Record<'USER' | 'EXPOSE' | 'ENTRYPOINT' | 'HEALTHCHECK', string>>
  readonly environment: Environment & { readonly VERDICT_GROUP_FILE: string; readonly VERDICT_HTTP_PORT: string }
  /** The command of the health check. */
  readonly healthCheck: readonly string[]
} {
  const lines = deployed('Dockerfile')
    .replaceAll(/^#.*\n/gm, '')
    .replaceAll(/\\\n\s*/g, '')
    .split('\n')
    .filter((line) => line !== '')
  const instructions = Object.fromEntries(lines.map((line) => line.split(/ (.*)/, 2)))
  const variables = lines.filter((line) => line.startsWith('ENV ')).flatMap((line) => line.slice(4).split(/\s+/))
  return {
    instructions,
    environment: Object.fromEntries(variables.map((variable) => variable.split('=', 2))),
    healthCheck: JSON.parse(instructions.HEALTHCHECK.replace(/^.*? CMD /, '')),
  }
}

/**
 * The arguments with which the entry point of the image starts `verdict`, in a container with these variables and this
 * command.
 */
export function argumentsOfVerdict(environment: Environment, command: readonly string[] = []): readonly string[] {
  using bin = mkdtempDisposableSync(join(tmpdir(), 'verdict-entrypoint-'))
  writeFileSync(join(bin.path, 'verdict'), `#!/bin/sh\nprintf '%s\\n' "$@"\n`, { mode: 0o755 })
  const env = { ...environment, PATH: bin.path }
  return execFileSync(join(folder, 'entrypoint.sh'), command, { env, encoding: 'utf8' }).split('\n').slice(0, -1)
}

/** The servers or replicas of the Compose files. */
export const replicas = ['n1', 'n2', 'n3'] as const
type Replica = (typeof replicas)[number]

/** A service of a Compose file, as far as tests look into it. */
export interface ComposeService {
  readonly image: string
  readonly environment: Environment & { readonly VERDICT_DATA_FOLDER: string }
  readonly volumes: readonly (string | { readonly source: string; readonly target: string })[]
  readonly ports: readonly string[]
  readonly entrypoint?: readonly string[]
  readonly command?: readonly string[]
  readonly working_dir?: string
  readonly profiles?: readonly string[]
  readonly stop_grace_period: string
}

/**
 * A Compose file, under variables that its file `.env` has.
 * @throws Error with the file's message if a required variable is missing
 */
export function compose(
  variables: Environment = {},
  file = 'compose.yaml',
): {
  readonly name: string
  readonly services: Readonly<Record<Replica | 'make-group' | 'make-users' | 'nats' | 'postgres', ComposeService>>
  readonly volumes: object
} {
  const text = deployed(file).replaceAll(/\$(?:\$|\{(\w+):(?:-|\?(.*))\})/g, (_, name?: string, refusal?: string) => {
    if (name === undefined) return '$'
    if (refusal !== undefined && !variables[name]) throw new Error(`${name} is missing: ${refusal}`)
    return JSON.stringify(variables[name] ?? '')
  })
  return parse(text, { merge: true })
}

/** The commands that a page shows under `<!-- name -->`. */
export function shown(page: string, name: string): string {
  const [, commands] = new RegExp(`<!-- ${name} -->\n\`\`\`sh\n([\\s\\S]*?)\`\`\``).exec(page) ?? []
  if (commands === undefined) throw new Error(`The page shows no commands as ${name}.`)
  return commands
}

/** The values of a key in a unit of systemd: that of a replica, or without one that of a server. */
export function unit(key: string, replica?: string): readonly string[] {
  const text =
    replica === undefined
      ? deployed('systemd/verdict-server.service')
      : deployed('systemd/verdict-replica@.service').replaceAll('%i', replica)
  return text
    .split('\n')
    .filter((line) => line.startsWith(`${key}=`))
    .map((line) => line.slice(key.length + 1))
}

/** How long a command may take to exit after SIGTERM, including the export of its last telemetry. */
export function longestStopSeconds(command: 'server' | 'replica'): number {
  const [source] = sources(`packages/server/src/${command}/run.ts`)
  const [, ms] = /const max\w*StopMs = ([\d_]+)/.exec(source?.text ?? '') ?? []
  if (ms === undefined) throw new Error(`The source of verdict ${command} has no maxStopMs.`)
  return (Number(ms.replaceAll('_', '')) + Number(valueBehind('const maxStopMs = ', 'telemetry'))) / 1000
}
