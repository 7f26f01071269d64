/**
 * Loaded first into a process: leads its imports of packages to their bundle. The file after the `?` has the addresses
 * of both.
 */
import { readFileSync } from 'node:fs'
import { flushCompileCache, registerHooks } from 'node:module'
import { pathToFileURL } from 'node:url'
import './http-without-fetch.ts'

const list = decodeURI(import.meta.url.split('?')[1] ?? '')
const bundled = new Map<string, string>(JSON.parse(readFileSync(list, 'utf8')))
const folder = new URL('.', pathToFileURL(list)).href

registerHooks({
  resolve(specifier, context, next) {
    // The files of the bundle need no search for links and for a package.json.
    if (specifier.startsWith('./') && context.parentURL?.startsWith(folder))
      return { url: new URL(specifier, context.parentURL).href, format: 'module', shortCircuit: true }
    const found = next(specifier, context)
    const url = bundled.get(found.url)
    return url === undefined ? found : { ...found, url, format: 'module' }
  },
})

// Node saves what it has compiled when the process exits, but many of these processes are killed.
const loadedAfterMs = 2_000
setTimeout(flushCompileCache, loadedAfterMs).unref()
