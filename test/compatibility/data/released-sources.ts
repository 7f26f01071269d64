import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { cleanEnvironment, ended, Guard, lineOf, startOptions } from '../../../infra/servers/process.ts'

const root: string = join(import.meta.dirname, '..', '..', '..')

/** The commits of the releases whose code tests run. */
export const commits = {
  '0.4.0': 'd049d837', // writes stores that must still open
  '0.13.0': '2065563ff',
} as const

/** The release from which a rolling upgrade works, and whose documented programs must still run. */
export const previousVersion = '0.13.0'
export const previousCommit: string = commits[previousVersion]

/** Whether this clone has a commit. A shallow clone has only the newest ones. */
export function hasCommit(commit: string): boolean {
  return spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status === 0
}

type Commands = Readonly<Record<string, (...args: never[]) => Promise<unknown>>>

/** Runs a command in the process of an earlier release, one at a time. */
export type Ask<C extends Commands> = <N extends keyof C & string>(
  name: N,
  ...args: Parameters<C[N]>
) => ReturnType<C[N]>

/**
 * Runs a program of this clone on the packages of an earlier commit, until `end` is disposed. The program gets the
 * address of NATS as its argument, prints `ready`, and then replies to commands over IPC.
 */
export async function startRelease<C extends Commands>(
  commit: string,
  program: string,
  servers: string,
  end: AsyncDisposableStack,
): Promise<Ask<C>> {
  const folder = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-release-'))).path
  checkOutSources(commit, folder)
  const home = dirname(program)
  for (const file of readdirSync(join(root, home)).filter((name) => name.endsWith('.ts')))
    cpSync(join(root, home, file), join(folder, home, file))
  const guard = new Guard('KILL', folder)
  const child = spawn(process.execPath, [...startOptions, join(folder, program), servers], {
    env: cleanEnvironment({ NODE_COMPILE_CACHE: undefined }), // the paths are new in every run
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
  })
  guard.watch(child)
  end.defer(async () => {
    child.kill('SIGKILL')
    await ended(child)
    guard.release()
  })
  if (child.stdout === null) throw new Error('The program was started without a pipe for its output.')
  await lineOf(child.stdout, /^ready$/, `the release ${commit}`)
  return (name, ...args) => {
    child.send([name, ...args])
    return once(child, 'message').then(([answer]) => answer) as never
  }
}

/**
 * Writes the packages of an earlier commit into a folder, or those of the working tree if there is no commit. A program
 * in that folder imports them as `@verdict/*`. They use the libraries of this clone, so nothing is installed.
 */
export function checkOutSources(commit: string | undefined, folder: string): void {
  if (commit === undefined) {
    const [from, to] = [join(root, 'packages'), join(folder, 'packages')]
    for (const path of globSync('*/{package.json,src}', { cwd: from }))
      cpSync(join(from, path), join(to, path), { recursive: true })
  } else {
    const paths = [':(glob)packages/*/package.json', ':(glob)packages/*/src/**']
    const input = execFileSync('git', ['archive', commit, ...paths], { cwd: root, maxBuffer: 64 * 1024 * 1024 })
    execFileSync('tar', ['-x', '-C', folder], { input })
  }
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
  for (const part of readdirSync(join(folder, 'packages'))) {
    const home = join('packages', part)
    const { name, dependencies, peerDependencies } = JSON.parse(
      readFileSync(join(folder, home, 'package.json'), 'utf8'),
    ) as { readonly name: string; readonly dependencies?: object; readonly peerDependencies?: object }
    link(join(folder, home), join(folder, 'node_modules', name))
    for (const library of Object.keys({ ...dependencies, ...peerDependencies })) {
      const path = join(home, 'node_modules', library)
      if (!library.startsWith('@verdict/') && existsSync(join(root, path))) link(join(root, path), join(folder, path))
    }
  }
}

function link(target: string, path: string): void {
  mkdirSync(dirname(path), { recursive: true })
  symlinkSync(target, path, 'dir')
}
