/**
 * Lets Node 22 run the sources and their tests. It compiles `using` declarations, as the build does, and adds the
 * disposable objects of Node 24. Only tests may use those, which `test/repository/node-versions.test.ts` checks.
 */
import fs from 'node:fs'
import { createRequire, registerHooks } from 'node:module'
import { fileURLToPath, pathToFileURL } from 'node:url'

const require = createRequire(import.meta.url)
const helper = '@oxc-project/runtime/helpers/usingCtx'
const helperUrl = pathToFileURL(require.resolve(helper)).href
const { transformSync }: typeof import('rolldown/utils') = require('rolldown/utils')

registerHooks({
  load(url, context, next) {
    if (!/^file:.*\.[jt]s(?:\?|$)/.test(url) || url.includes('/node_modules/')) return next(url, context)
    const file = fileURLToPath(url)
    const text = fs.readFileSync(file, 'utf8')
    if (!/\busing [\w$]+(?: =|:| of)|mkdtempDisposableSync/.test(text)) return next(url, context)
    const { code, errors } = transformSync(file, text, { target: 'node22' })
    if (errors.length > 0) throw new AggregateError(errors, `${file} could not be compiled for Node 22.`)
    const source = code
      .replace(helper, helperUrl)
      .replace(/(?<=mkdtempDisposableSync.* from ")node:fs/, import.meta.url)
    return { format: 'module', source, shortCircuit: true }
  },
})

const { AsyncDisposableStack, DisposableStack, SuppressedError } = require('@whatwg-node/disposablestack')
Object.assign(globalThis, { AsyncDisposableStack, DisposableStack, SuppressedError })

// A built-in module cannot get a new export, so files that need this function import this module instead of `node:fs`.
export * from 'node:fs'

export function mkdtempDisposableSync(prefix: string): Disposable & { readonly path: string; remove(): void } {
  const path = fs.mkdtempSync(prefix)
  const remove = (): void => fs.rmSync(path, { recursive: true, force: true })
  return { path, remove, [Symbol.dispose]: remove }
}
