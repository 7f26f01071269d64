import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'yaml'

const folder = join(import.meta.dirname, '../../../infra/deploy')

/** Reads a file of infra/deploy. */
export function deployed(file: string): string {
  return readFileSync(join(folder, file), 'utf8')
}

export function filesIn(path: string): readonly string[] {
  return readdirSync(join(folder, path))
}

/** Variables of a process. */
export type Environment = Readonly<Record<string, string>>

/** What each instruction of the Dockerfile does, by name. If one occurs twice, the last counts. */
export function image(): {
  readonly instructions: Readonly<Record<'USER' | 'EXPOSE' | 'ENTRYPOINT' | 'CMD' | 'HEALTHCHECK', string>>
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

/** The replicas of compose.yaml. */
export const replicas = ['n1', 'n2', 'n3'] as const
type Replica = (typeof replicas)[number]

/** A service of compose.yaml, as far as tests look into it. */
export interface ComposeService {
  readonly image: string
  readonly environment: Environment & { readonly VERDICT_DATA_FOLDER: string }
  readonly volumes: readonly (string | { readonly source: string; readonly target: string })[]
  readonly ports: readonly string[]
  readonly entrypoint?: readonly string[]
  readonly command?: readonly string[]
  readonly stop_grace_period: string
}

/** compose.yaml, under variables that its file `.env` has. */
export function compose(variables: Environment = {}): {
  readonly services: Readonly<Record<Replica | 'make-group' | 'make-users' | 'nats' | 'postgres', ComposeService>>
  readonly volumes: object
} {
  const text = deployed('compose.yaml').replaceAll(/\$(?:\$|\{(\w+):-\})/g, (_, name?: string) =>
    name === undefined ? '$' : JSON.stringify(variables[name] ?? ''),
  )
  return parse(text, { merge: true })
}

/** The commands that a page shows under `<!-- name -->`. */
export function shown(page: string, name: string): string {
  const [, commands] = new RegExp(`<!-- ${name} -->\n\`\`\`sh\n([\\s\\S]*?)\`\`\``).exec(page) ?? []
  if (commands === undefined) throw new Error(`The page shows no commands as ${name}.`)
  return commands
}

/** The values of a key in the unit of systemd, for a replica. */
export function unit(key: string, replica: string): readonly string[] {
  const lines = deployed('systemd/verdict-replica@.service').replaceAll('%i', replica).split('\n')
  return lines.filter((line) => line.startsWith(`${key}=`)).map((line) => line.slice(key.length + 1))
}
