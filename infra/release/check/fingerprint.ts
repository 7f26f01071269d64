// Decides which files the result of a case depends on. The product and its tools always count. Pages and test code
// count only for the cases that reach them, by an import, a quoted path, or a path that is computed from a folder.

import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path/posix'

/** The files of a working tree, by their paths from its root. */
export type Tree = ReadonlyMap<string, { readonly text: string; readonly digest: string }>

const page = /^docs\/pictures\/|^(?:docs\/.*|[^/]+|.*\/(?:README|DESIGN))\.md$/
/** The install test copies the folder `project` with its tests, so they are helpers. */
const testFile = /^(?!.*\/project\/)(?:packages|services|test)\/.*\.test\.ts$/
const testCode = /^(?:test\/[^/]+|(?:packages|services)\/[^/]+\/test|infra\/release\/(?:check|previous)|\.github)\//
/** The product names pages in its messages, the paths in `previous` lie in another commit, and data names nothing. */
const notSearched = /^(?:packages|services)\/[^/]+\/src\/|^infra\/release\/previous\/|(?<!\.[cm]?[jt]s)$/

/** A computed path that leads to the product, and so not to the tests of a package. */
const pathToProduct = /\b(?:packages|services)\/[^/'"`\s]+\/(?:src\b|package\.json)/g
const commentLine = /^\s*(?:\/\/|\/?\*).*$/gm
/** A quoted path, up to its end or to the part that is computed. `'..'` counts only from the file's own location. */
const quotedPath =
  /(?:(?<=import\.meta\.dirname, )['"`]|['"`](?![./]+['"`](?!, import\.meta)))([\w./-]+)(['"`]|\$\{|[*{])/g
/** The commas between the segments of `join('a', 'b')`. */
const betweenSegments = /(?<=\b(?:join|resolve)\([^()]*[\w./-])', ['`](?=[\w.$-])/g
/** Uses of the file's own location other than with a quoted path. */
const computesFromOwnFolder = /import\.meta\.dirname(?!, ')|(?<!', )import\.meta\.url|import\.meta\.filename/
/** Signs that code reads pages without giving their whole paths. The console shows pages to a browser. */
const readsAnyPage = /\.md['"`$]|['"`/]docs['"`/]|\bstartChromium\b/
/** Signs that test code runs other tests, or reads files by a pattern that begins at the root. */
const readsAnyFile = /['"`](?:\*\*\/\*(?!\.md)|\{[\w,]+\}\/)|\.test\.ts['"`]|\bvitest(?:\.mjs|\/node)|['"]vitest['"],/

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

/** A helper is any other file of the tests, such as a program or recorded data. */
type Kind = 'product' | 'page' | 'test' | 'helper'

function kindOf(path: string): Kind {
  if (page.test(path)) return 'page'
  if (testFile.test(path)) return 'test'
  return testCode.test(path) ? 'helper' : 'product'
}

/** What the text of one file refers to. */
interface References {
  readonly files: readonly string[]
  readonly alsoReaches: 'nothing' | 'all pages' | 'everything'
}

/** Computes the fingerprints of one tree. It searches each file once, because hundreds of cases share their helpers. */
export class Fingerprints {
  readonly #tree: Tree
  readonly #kinds: readonly (readonly [path: string, kind: Kind])[]
  /** The helpers below each folder. */
  readonly #helpers = new Map<string, string[]>()
  readonly #references = new Map<string, References>()

  constructor(tree: Tree) {
    this.#tree = tree
    this.#kinds = [...tree.keys()].map((path) => [path, kindOf(path)])
    for (const [path] of this.#kinds.filter(([, kind]) => kind === 'helper')) {
      for (let folder = dirname(path); folder !== '.'; folder = dirname(folder)) {
        if (!this.#helpers.has(folder)) this.#helpers.set(folder, [])
        this.#helpers.get(folder)?.push(path)
      }
    }
  }

  /** Lists the files that count for a case which runs these test files or programs. */
  inputsOf(entries: readonly string[]): string[] {
    const reached = new Set(entries)
    let usesAllPages = false
    for (const file of reached) {
      const { files, alsoReaches } = this.#referencesOf(file)
      if (alsoReaches === 'everything') return [...this.#tree.keys()]
      usesAllPages ||= alsoReaches === 'all pages'
      for (const other of files) reached.add(other)
    }
    return this.#kinds.flatMap(([path, kind]) =>
      kind === 'product' || reached.has(path) || (kind === 'page' && usesAllPages) ? path : [],
    )
  }

  /** Returns a hash of these inputs, and of anything else that defines the case. */
  of(entries: readonly string[], definition: unknown = null): string {
    const inputs = this.inputsOf(entries).map((path) => `${path} ${this.#tree.get(path)?.digest}`)
    return hash('sha256', [JSON.stringify(definition), ...inputs].join('\n')).slice(0, 12)
  }

  #referencesOf(file: string): References {
    const references = this.#references.get(file) ?? this.#search(file)
    this.#references.set(file, references)
    return references
  }

  #search(file: string): References {
    const text = this.#tree.get(file)?.text
    if (text === undefined) throw new Error(`A case of the release check names ${file}, which does not exist.`)
    if (notSearched.test(file)) return { files: [], alsoReaches: 'nothing' }
    const code = text.replaceAll(commentLine, '').replaceAll(betweenSegments, '/').replaceAll(pathToProduct, '')
    // The tools name folders and patterns to build the product, and use test code only by its whole path.
    const isTestCode = kindOf(file) !== 'product'
    const files = computesFromOwnFolder.test(code) ? this.#helpersIn(dirname(file)) : []
    const unresolved = code.replaceAll(quotedPath, (quoted, written: string, end: string) => {
      const isWhole = /['"`]/.test(end)
      const path = isWhole ? written : written.replace(/[^/]*$/, '')
      // A bare word such as 'test' is rarely a path from the root.
      const candidates = path === '' ? [] : [join(dirname(file), path), ...(/[/.]/.test(path) ? [path] : [])]
      const found = candidates.filter((candidate) => this.#tree.has(candidate))
      files.push(...found, ...(isTestCode ? candidates : []).flatMap((candidate) => this.#helpersIn(candidate)))
      // A bare name such as README.md may be joined to any folder.
      return found.length > 0 && path.includes('/') ? '' : quoted
    })
    if (isTestCode && readsAnyFile.test(unresolved)) return { files, alsoReaches: 'everything' }
    return { files, alsoReaches: readsAnyPage.test(unresolved) ? 'all pages' : 'nothing' }
  }

  #helpersIn(folder: string): string[] {
    return [...(this.#helpers.get(folder.replace(/\/$/, '')) ?? [])]
  }
}
