/** Loaded first into a process: resolves `mysql2` in another project, whose address follows the `?`. */
import { createRequire, registerHooks } from 'node:module'
import { pathToFileURL } from 'node:url'

const { resolve } = createRequire(`${import.meta.url.split('?')[1]}/any.js`)
const addresses = new Map(['mysql2', 'mysql2/promise'].map((name) => [name, pathToFileURL(resolve(name)).href]))

registerHooks({
  resolve(specifier, context, next) {
    const url = addresses.get(specifier)
    return url === undefined ? next(specifier, context) : { url, shortCircuit: true }
  },
})
