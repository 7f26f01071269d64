// Runs tests on another Node: `npm run test:node -- latest [PATH ...]`. Instead of a version, it also takes the
// absolute path of a program. Without paths, it runs the tests of the code that patches Node.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, isAbsolute, join } from 'node:path'
import { installNode } from '../servers/node-versions.ts'
import { testsOfPatches } from './node-patches.ts'

const [line = 'latest', ...args] = process.argv.slice(2)
using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-node-'))
const node = isAbsolute(line) ? line : installNode(folder.path, line)
const version = execFileSync(node, ['--version'], { encoding: 'utf8' }).trim()
console.log(`Node ${version}`)
const env = { ...process.env, PATH: `${dirname(node)}${delimiter}${process.env['PATH']}` }
const vitest = join(import.meta.dirname, '..', 'node_modules', 'vitest', 'vitest.mjs')
const paths = args.length > 0 ? args : testsOfPatches()
process.exitCode = spawnSync(node, [vitest, 'run', ...paths], { env, stdio: 'inherit' }).status ?? 1
