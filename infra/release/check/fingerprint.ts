// Decides which files a part's result depends on. Every file counts, except the pages and test files that the part does
// not use. Helpers always count, because tests also start them by computed paths, which no search can follow.

import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path/posix'

/** The files of a working tree, by their paths from its root. */
export type Tree = ReadonlyMap<string, { readonly text: string; readonly digest: string }>

const page = /^docs\/pictures\/|^(?:docs\/.*|[^/]+|.*\/(?:README|DESIGN))\.md$/
/** The install test copies the folder `project` with its tests, so they are helpers. */
const testFile = /^(?!.*\/project\/)(?:packages|services|test)\/.*\.test\.ts$/
/** The product names pages in its messages, and `pack.ts` only copies them. */
const notSearched = /^(?:packages|services)\/[^/]+\/src\/|^infra\/release\/pack\.ts$/

const commentLine = /^\s*(?:\/\/|\/?\*).*$/gm
const quotedPath = /['"`]([\w./-]+\.(?:[cm]?[jt]s|md))['"`]/g
/** Signs that code reads pages without giving their whole paths. The console shows pages to a browser. */
const readsAnyPage = /\.md['"`$]|['"`/]docs['"`/]|\bstartChromium\b/
const runsAnyTest = /\.test\.ts['"`]|\bvitest(?:\.mjs|\/node)|['"]vitest['"],/

/** Reads all files that Git does not ignore, whether or not they are committed. */
export function readTree(cwd = '.'): Tree {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
  const paths = execFileSync('git', args, { cwd, encoding: 'utf8' }).split('\0')
  return new Map(
    paths.toSorted().flatMap((path) => {
      const stats = statSync(join(cwd, path), { throwIfNoEntry: false })
      if (!stats?.isFile()) return []
      const content = readFileSync(join(cwd, path))
      const executableBit = stats.mode & 0o100
      return [[path, { text: content.toString(), digest: `${executableBit} ${hash('sha256', content)}` }] as const]
    }),
  )
}

/** Follows imports and other quoted paths from `entries`, and returns a check of whether a file counts for them. */
function inputsOf(tree: Tree, entries: readonly string[]): (path: string) => boolean {
  const reached = new Set(entries)
  let usesAllPages = false
  for (const file of reached) {
    const text = tree.get(file)?.text
    if (text === undefined) throw new Error(`A part of the release check names ${file}, which does not exist.`)
    if (page.test(file) || notSearched.test(file)) continue
    const unresolved = text.replaceAll(commentLine, '').replaceAll(quotedPath, (quoted, path: string) => {
      const found = [join(dirname(file), path), path].filter((candidate) => tree.has(candidate))
      for (const other of found) reached.add(other)
      // A bare name such as README.md may be joined to any folder.
      return found.length > 0 && path.includes('/') ? '' : quoted
    })
    if (runsAnyTest.test(unresolved)) return () => true
    usesAllPages ||= readsAnyPage.test(unresolved)
  }
  return (path) => reached.has(path) || (page.test(path) ? usesAllPages : !testFile.test(path))
}

/** Whether the result of a test file depends on any page. */
export function usesPages(tree: Tree, file: string): boolean {
  const isInput = inputsOf(tree, [file])
  return [...tree.keys()].some((path) => page.test(path) && isInput(path))
}

/** Returns a hash of all files that count for a part which runs these test files or programs. */
export function fingerprintOf(tree: Tree, entries: readonly string[]): string {
  const inputs = [...tree.keys()].filter(inputsOf(tree, entries)).map((path) => [path, tree.get(path)?.digest])
  return hash('sha256', JSON.stringify([entries, inputs])).slice(0, 12)
}
