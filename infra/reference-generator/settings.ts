import { natsVariables, placeVariables } from '@verdict/runtime'
import { configurationFile, readConfiguration, settings } from '../../packages/server/src/replica/configuration.ts'
import type { Context } from './context.ts'
import { cell, code, table } from './markdown.ts'

/** What `startService` calls a setting, by its variable. */
const options = new Map<string, string>([
  ...Object.entries(natsVariables).map(([name, variable]) => [variable, optionFor(name)] as const),
  ...Object.entries(placeVariables).map(([name, variable]) => [variable, code(name)] as const),
])

const required = { replica: 'n1', groupFile: 'manifest.json', dataFolder: 'n1' }

/** The settings of programs and replicas (`shared`), or those of a replica alone. */
export function writeSettings([kind]: readonly string[], { page }: Context): string {
  const isShared = kind === 'shared'
  const defaults = new Map<string, string | number | undefined>(
    Object.entries({ ...readConfiguration({}, required), group: 'main' }),
  )
  const all = [...Object.entries(settings), ['', configurationFile] as const]
  const rows = all
    .filter(([, { variable }]) => options.has(variable) === isShared)
    .map(([key, { variable, flag = '', what }]) => {
      const value = key in required ? 'required' : codeOrNone(defaults.get(key))
      const program = isShared ? [options.get(variable) ?? ''] : []
      return [code(variable), ...program, codeOrNone(flag.split(' ')[0]), codeOrNone(key), value, cell(what, page)]
    })
  const program = isShared ? ['`startService`'] : []
  return table(['variable', ...program, 'command line', "replica's file", 'default', ''], rows)
}

function optionFor(name: string): string {
  if (name === 'servers') return code(name)
  const isTls = ['ca', 'cert', 'key'].includes(name)
  return isTls ? `${code(`tls.${name}File`)}, ${code(`tls.${name}`)}` : code(`credentials.${name}`)
}

function codeOrNone(value: string | number | undefined): string {
  return value === undefined || value === '' ? '' : code(String(value))
}
