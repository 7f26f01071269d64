// Compiles the examples and the code blocks of the previous release against the types of the new package.

import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { API } from 'typescript/sync'
import type { TestResult } from './check-results.ts'

/** The variables that the manual takes for granted. */
const variables = `
  declare const verdict: import('verdict').RunningService
  declare const tx: import('verdict').Transaction
  declare const z: typeof import('zod').z`

/** Completes the excerpts that do not compile even with the release's own types, by the page that has them. */
const completions: Readonly<Record<string, (code: string) => string>> = {
  'docs/guides/testing.md': (code) => (code.includes('crashTest(') ? code.replace('// …', 'reset, state,') : code),
  'docs/start/existing-service.md': (code) => code.replaceAll('this.', ''), // from the body of a method
}

/** The entry points from which a code block may use names without importing them. */
const usualEntries = /^verdict(?:\/(?:client|participant|postgres|mysql|lmdb|http|nestjs|testing))?: [^(]+$/

/** These errors only show that a block uses a variable, a type, a file or a library that its page takes for granted. */
const lacksContext =
  /^Cannot find (?:name|namespace|module (?!'verdict))|^No value exists in scope|^Relative import paths| type 'unknown'\.$/

/** The error of a block that shows the signature of a function, and is no program. */
const isSignature = /^Function implementation is missing/

/** Adds the imports from Verdict that a code block leaves out. */
function withImports(code: string, publicNames: readonly string[]): string {
  const entries = new Map(publicNames.map((line) => line.split(': ').toReversed() as [name: string, entry: string]))
  const isMissing = (name: string): boolean =>
    new RegExp(`(?<![\\w.])${name}[(<.]`).test(code) &&
    !new RegExp(`\\b(?:import[^']*|const|function|class|interface|type) ${name}\\b`).test(code)
  const imports = [...entries].flatMap(([name, entry]) => (isMissing(name) ? `import { ${name} } from '${entry}'` : []))
  return `${code}\n${imports.join('\n')}\nexport {}\n`
}

/** Writes each code block into a file, and returns the pages by the paths of those files. */
function writeBlocks(project: string, folder: string, publicNames: readonly string[]): ReadonlyMap<string, string> {
  const names = publicNames.filter((line) => usualEntries.test(line))
  const pages = new Map<string, string>()
  for (const page of globSync(['README.md', 'docs/{start,guides,reference,operate}/*.md'], { cwd: project })) {
    for (const [, code = ''] of readFileSync(join(project, page), 'utf8').matchAll(/^ *```ts\n([\s\S]*?)^ *```/gm)) {
      const file = join(folder, `${pages.size}.ts`)
      writeFileSync(file, withImports(completions[page]?.(code) ?? code, names))
      pages.set(file, page)
    }
  }
  return pages
}

/** Returns one result for each error, and one for each file or code block without errors. */
export function checkTypes(project: string, publicNames: readonly string[]): TestResult[] {
  const folder = join(project, 'test', 'blocks')
  mkdirSync(folder)
  const pages = writeBlocks(project, folder, publicNames)
  writeFileSync(join(folder, 'variables.d.ts'), variables)
  const include = ['.', '../../examples', '../repository/reference-examples.ts']
  const compilerOptions = {
    declaration: false,
    erasableSyntaxOnly: false,
    noImplicitAny: false,
    noUncheckedIndexedAccess: false,
    verbatimModuleSyntax: false,
  }
  const config = join(folder, 'tsconfig.json')
  writeFileSync(config, JSON.stringify({ extends: '../../tsconfig.json', include, compilerOptions }))

  const api = new API({ cwd: project })
  try {
    const [opened] = api.createSnapshot({ openProjects: [config] }).getProjects()
    if (opened === undefined) throw new Error(`${config} cannot be read.`)
    return opened.parsedCommandLine.fileNames.flatMap((path): TestResult[] => {
      const file = pages.get(path) ?? relative(project, path)
      const isBlock = pages.has(path)
      const all = opened.program.getSemanticDiagnostics(path)
      const isProgram =
        opened.program.getSyntacticDiagnostics(path).length === 0 && !all.some(({ text }) => isSignature.test(text))
      if (isBlock && !isProgram) return [{ file, title: 'is no program', state: 'skipped' }]
      const errors = all.filter(({ text }) => !(isBlock && lacksContext.test(text)))
      if (errors.length === 0) return [{ file, title: 'compiles', state: 'passed' }]
      return errors.map(({ code, text }) => ({ file, title: `TS${code}: ${text}`, state: 'failed' }))
    })
  } finally {
    api.close()
  }
}
