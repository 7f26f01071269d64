import { systemRandom } from '@verdict/runtime'
import { makeProgram } from '../../packages/cli/src/program.ts'
import { withGroupClient } from '../../packages/cli/src/requests/connection.ts'
import { processTerminal } from '../../packages/cli/src/terminal/terminal.ts'
import type { Context } from './context.ts'
import { cell, code, table } from './markdown.ts'

type Command = ReturnType<typeof makeProgram>

const program = makeProgram([], '', {
  terminal: processTerminal,
  wallMs: Date.now,
  random: systemRandom,
  withGroupClient,
})

/** Every command with what it needs, by its path: `txn show`. */
const commands = new Map(program.commands.flatMap((one) => leavesOf(one, one.name())))

/** The options by which all commands reach a group. */
const common = new Set(commands.get('lock list')?.options.map(({ flags, description }) => flags + description))

function leavesOf(command: Command, path: string): [path: string, command: Command][] {
  if (command.commands.length === 0) return [[path, command]]
  return command.commands.flatMap((one) => leavesOf(one, `${path} ${one.name()}`))
}

/** The text that `--help` has for each command. */
export function writeCommands(_: readonly string[], { page }: Context): string {
  const rows = [...commands].map(([path, command]) => {
    const names = command.registeredArguments.map((one) => (one.required ? `<${one.name()}>` : `[${one.name()}]`))
    const needed = command.options.filter(({ mandatory }) => mandatory).map(({ flags }) => flags)
    return [code(['verdict', path, ...names, ...needed].join(' ')), cell(command.description(), page)]
  })
  return table(['command', 'what it does'], rows)
}

/** The options of some commands, named as `group/add`, without those that all have; or these, of `all`. */
export function writeFlags(paths: readonly string[], { page }: Context): string {
  const isAll = paths[0] === 'all'
  const chosen = isAll ? ['lock list'] : paths.map((path) => path.replace('/', ' '))
  const options = chosen.flatMap((path) => {
    const command = commands.get(path)
    if (command === undefined) throw new Error(`there is no command ${path}`)
    return command.options.filter(
      ({ flags, description, hidden }) => !hidden && common.has(flags + description) === isAll,
    )
  })
  const rows = [...new Map(options.map((one) => [one.flags, one])).values()].map((one) => {
    const values = [one.envVar, one.defaultValue]
      .filter((value) => value !== undefined)
      .map((value) => code(String(value)))
    return [code(one.flags), one.mandatory ? 'required' : values.join(', else '), cell(one.description, page)]
  })
  return table(['option', 'default', ''], rows)
}

export function writeExits(_: readonly string[], { page, declarations }: Context): string {
  const codes = declarations.valuesOf('packages/admin/src/process/exit-codes.ts', 'exitCodes')
  return table(
    ['code', 'meaning'],
    codes.map(({ type, doc }) => [type, cell(doc, page)]),
  )
}
