// Run by installers when `verdict` is installed from a git URL, and before it is packed: makes dist/ from the sources.
// Plain JavaScript for the Node and npm that a user has. In a clone the scripts of package.json set VERDICT_CLONE,
// because there is nothing to prepare.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { whyNodeIsOld } from '../../packages/entries/node-version.mjs'

const root = fileURLToPath(new URL('../..', import.meta.url))
const rolldown = join(root, 'packages/entries/node_modules/rolldown/bin/cli.mjs')

/** Without `args`, a shell runs the command. Windows needs one for npx, but it would split a path at its spaces. */
function run(command, args) {
  const { status, error } = spawnSync(command, args ?? [], {
    cwd: root,
    stdio: ['ignore', 'ignore', 2], // `npm pack` prints the name of a file, and nothing else
    shell: args === undefined,
    env: { ...process.env, VERDICT_CLONE: '1' },
  })
  if (status === 0) return
  console.error(
    `verdict could not be built from its sources: ${error?.message ?? `see the output of ${command} above`}.`,
  )
  process.exit(1)
}

if (!process.env.VERDICT_CLONE) {
  const { engines } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const why = whyNodeIsOld(engines.node)
  if (why) {
    console.error(why)
    process.exit(1)
  }
  if (!existsSync(rolldown)) {
    const { packageManager } = JSON.parse(readFileSync(join(root, 'infra/package.json'), 'utf8'))
    run(`npx --yes ${packageManager} install --ignore-scripts --config.confirmModulesPurge=false`)
  }
  run(process.execPath, [rolldown, '--config', 'packages/entries/rolldown.config.mjs'])
}
