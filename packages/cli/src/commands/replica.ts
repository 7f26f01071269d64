import { type ConfigurationOptions, configurationFile, settings } from '@verdict/server'
import type { Command } from 'commander'

/** Defines `verdict replica`. */
export function defineReplicaCommand(command: Command): void {
  command.addHelpText(
    'after',
    `
--replica, --group-file and --data-folder are required. An option overrides its environment variable, which overrides
the configuration file. ${settings.natsPassword.variable} and
${settings.natsToken.variable} have no option, because other users of the machine could see the command line.

Example:
  verdict replica --replica n1 --group-file main/manifest.json --data-folder main/n1`,
  )
  // Commander derives another name from each flag. This maps it back to the key in the configuration file.
  const keys = new Map<string, string>()
  for (const [key, { flag, variable, what }] of [...Object.entries(settings), ['config', configurationFile] as const]) {
    if (flag === undefined) continue
    const option = command.createOption(flag, `${what} (env: ${variable})`)
    command.addOption(option)
    keys.set(option.attributeName(), key)
  }
  command.action(async (parsed: Readonly<Record<string, string>>) => {
    const options = Object.fromEntries(Object.entries(parsed).map(([name, value]) => [keys.get(name) ?? name, value]))
    const { start } = await import('@verdict/server/start')
    await start(options satisfies ConfigurationOptions)
  })
}
