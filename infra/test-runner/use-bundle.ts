/** Loaded first into a process: leads its imports of packages to their bundle. The file after the `?` has the addresses of both. */
import { readFileSync } from 'node:fs'
import { registerHooks } from 'node:module'

const list = decodeURI(import.meta.url.split('?')[1] ?? '')
const bundled = new Map<string, string>(JSON.parse(readFileSync(list, 'utf8')))

registerHooks({
  resolve(specifier, context, next) {
    const found = next(specifier, context)
    const url = bundled.get(found.url)
    return url === undefined ? found : { ...found, url, format: 'module' }
  },
})

// An ES module that imports `node:http` reads all its exports. These three load the whole of `fetch`, in a fifth of the processor time of a start.
const http = process.getBuiltinModule('node:http')
for (const name of ['WebSocket', 'CloseEvent', 'MessageEvent']) Object.defineProperty(http, name, { value: undefined })
