/** Loaded first into a process: resolves `undici` to an older version, for the program and for Verdict. */
import { registerHooks } from 'node:module'

const url = import.meta.resolve('undici-7-29')

registerHooks({
  resolve: (specifier, context, next) =>
    specifier === 'undici' ? { url, shortCircuit: true } : next(specifier, context),
})
