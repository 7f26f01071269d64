import { natsVariables, placeVariables } from '@verdict/runtime'
import { readConfiguration, settings } from '../../packages/server/src/replica/configuration.ts'
import type { Context } from './context.ts'
import { cell, code, table } from './markdown.ts'

/** What `startService` calls a setting, by its variable. */
const options = new Map<string, string>([
  ...Object.entries(natsVariables).map(([name, variable]) => [variable, optionFor(name)] as const),
  ...Object.entries(placeVariables).map(([name, variable]) => [variable, code(name)] as const),
])

const required = { replica: 'n1', groupFile: 'manifest.json', dataFolder: 'n1' }

/** The settings that every process reads. `--help` shows their flags, and the further settings of a replica. */
export function writeSettings(_words: readonly string[], { page }: Context): string {
  const defaults = new Map<string, string | number | undefined>(
    Object.entries({ ...readConfiguration({}, required), group: 'main' }),
  )
  const rows = Object.entries(settings).flatMap(([key, { variable, what }]) => {
    const option = options.get(variable)
    const value = defaults.get(key)
    const meaning = value ? `${cell(what, page)} (default: ${code(String(value))})` : cell(what, page)
    return option === undefined ? [] : [[code(variable), option, meaning]]
  })
  return table(['variable', '`startService`', ''], rows)
}

function optionFor(name: string): string {
  if (name === 'servers') return code(name)
  const isTls = ['ca', 'cert', 'key'].includes(name)
  return isTls ? `${code(`tls.${name}File`)}, ${code(`tls.${name}`)}` : code(`credentials.${name}`)
}
