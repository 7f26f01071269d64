// Loaded with --import. It resolves every import of Verdict to the unpacked release in RELEASE_FOLDER.

import { readFileSync, realpathSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

const folder = process.env['RELEASE_FOLDER'] ?? ''
const entries: Readonly<Record<string, string>> = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')).exports
const packageName = /^@?verdict(?=\/|$)/

registerHooks({
  resolve(specifier, context, next) {
    if (!packageName.test(specifier)) return next(specifier, context)
    const file = entries[specifier.replace(packageName, '.')]
    if (file === undefined) throw new Error(`The release in ${folder} has no entry for ${specifier}.`)
    return { url: pathToFileURL(realpathSync(join(folder, file))).href, shortCircuit: true }
  },
})
