import { execFileSync } from 'node:child_process'
import { closeSync, mkdtempDisposableSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemRandom } from '@verdict/runtime'
import { afterAll, expect, test } from 'vitest'
import { parse } from 'yaml'
import { runProgram } from '../../../packages/cli/src/program.ts'
import { sources } from '../../repository/sources.ts'
import { compose, deployed, unit } from './files.ts'

const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-commands-'))
afterAll(() => folder.remove())

const calls = join(folder.path, 'calls')
const typed = join(folder.path, 'typed')

/** Stub programs that record their arguments, one call per line, and print one word. */
const noted = [
  'cat',
  'chown',
  'cp',
  'curl',
  'date',
  'docker',
  'helm',
  'install',
  'jq',
  'kubectl',
  'nats-server',
  'node',
]
const others = ['npm', 'openssl', 'pg_restore', 'psql', 'rm', 'sh', 'systemctl', 'tr', 'useradd', 'verdict']
// The programs of a pipeline run at the same time, so each appends its line with one write.
const note = `#!/bin/sh
line=\${0##*/}
for word; do line="$line\t$word"; done
printf '%s\\n' "$line" >> ${calls}
echo ID
`
for (const program of [...noted, ...others, 'apt', 'mv'])
  writeFileSync(join(folder.path, program), note, { mode: 0o755 })

/**
 * The commands of a page, each as its words: run by a shell, where every program but the shell's own only notes them.
 */
function commandsOf(page: string): readonly (readonly string[])[] {
  const blocks = [...page.matchAll(/^ *```sh\n([\s\S]*?)^ *```/gm)].map(([, block = '']) => block)
  expect(blocks.length).toBeGreaterThan(0)
  writeFileSync(calls, '')
  writeFileSync(typed, 'secret\n')
  for (const block of blocks) {
    const env = { PATH: folder.path, DATABASE: 'payments', DATABASE_URL: 'payments' }
    const stdio = [openSync(typed, 'r'), 'ignore', 'inherit'] as const
    execFileSync('/bin/bash', ['-euc', block], { cwd: folder.path, env, stdio: [...stdio] })
    closeSync(stdio[0])
  }
  const lines = readFileSync(calls, 'utf8').trimEnd().split('\n')
  return lines.map((line) => line.split('\t'))
}

/** What is wrong with the words of `verdict`, by its own help. */
async function problemOf(words: readonly string[]): Promise<string | undefined> {
  const path = words.slice(0, words.findIndex((word) => !/^[a-z]+$/.test(word)) >>> 0).slice(0, 2)
  let help = ''
  const out = (text: string): void => {
    help += text
  }
  const terminal = { out, err: out, paint: (_: string, text: string) => text }
  const context = {
    terminal,
    wallMs: () => 0,
    random: systemRandom,
    withGroupClient: () => Promise.reject(new Error('no')),
  }
  await runProgram([...path, '--help'], '1.2.3', context)
  const [, usage = ''] = /^Usage: verdict (.*)$/m.exec(help) ?? []
  if (!usage.startsWith(path[0] ?? '-')) return `there is no command ${path.join(' ')}`
  const flags = words.filter((word) => word.startsWith('--')).map((word) => word.split('=')[0] ?? '')
  const unknown = flags.filter((flag) => !new RegExp(`${flag}\\b`).test(help))
  return unknown.length === 0 ? undefined : `verdict ${path.join(' ')} has no ${unknown.join(', ')}`
}

const services = Object.keys(compose({}, 'compose.replicas.yaml').services)
const values = parse(deployed('helm/values.yaml')) as Record<string, object>

/**
 * The words of `verdict` that a command runs here or in a container; undefined where it runs none.
 * @throws Error for what is not there
 */
function verdictIn([program = '', ...words]: readonly string[]): readonly string[] | undefined {
  const inside = words.indexOf('verdict')
  if (program === 'verdict') return words
  if (program === 'docker' && words[0] === 'run' && inside > 0) return words.slice(inside + 1)
  if (program === 'docker' && words[0] === 'compose') {
    const named = words.filter((word) => /^(n\d|make-\w+|nats|postgres)$/.test(word.split(':')[0] ?? ''))
    const unknown = named.map((word) => word.split(':')[0] ?? '').filter((name) => !services.includes(name))
    if (unknown.length > 0) throw new Error(`No Compose file has ${unknown.join(', ')}`)
    if (words[1] === 'run' && words[4] !== undefined) return words.slice(4)
    return words[1] === 'exec' ? words.slice(inside + 1) : undefined
  }
  if (program === 'kubectl' && words[0] === 'exec' && inside > 0) return words.slice(inside + 1)
  if (program === 'helm') {
    for (const word of words.filter((each) => each.includes('=')))
      if (!((word.split(/[.=]/)[0] ?? '') in values)) throw new Error(`the chart has no value ${word}`)
  }
  if (program === 'systemctl') expect(unit('ExecStart', 'n1')).toHaveLength(1)
  return undefined
}

test.each([
  ['docs/operate/platforms.md', 20],
  ['docs/operate/monitoring.md', 4],
  ['docs/operate/{deployment,managing-servers}.md', 7],
  ['docs/operate/security.md', 3],
  ['docs/operate/own-nats.md', 20],
  ['docs/operate/backup-and-restore.md', 5],
  ['docs/operate/upgrading.md', 2],
  ['docs/operate/runbooks/*.md', 18],
  ['infra/deploy/helm/README.md', 10],
  ['infra/deploy/replicas.md', 20],
])('every command that %s shows is valid', async (path, least) => {
  const commands = commandsOf(
    sources(path)
      .map(({ text }) => text)
      .join('\n'),
  )
  expect(commands.length).toBeGreaterThan(least)
  const problems = await Promise.all(
    commands.map(async (command) => {
      const words = verdictIn(command)
      return words && (await problemOf(words))
    }),
  )
  expect(problems.filter(Boolean)).toEqual([])
})
