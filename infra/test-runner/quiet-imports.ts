/**
 * Loaded into each process of a test file that Node runs itself. There vitest sends every import to its main process,
 * for its watch mode, which takes a quarter of the time to load the modules. Here it sees only the imports that it
 * makes itself, of the test file and of what prepares it.
 */
import module, { type ResolveHookSync, registerHooks } from 'node:module'
import './http-without-fetch.ts'

const ofVitest = 'vitest=' // marks them

Object.assign(module, {
  registerHooks({ resolve, ...others }: Parameters<typeof registerHooks>[0]) {
    const quiet: ResolveHookSync = (specifier, context, next) =>
      resolve !== undefined && specifier.includes(ofVitest)
        ? resolve(specifier, context, next)
        : next(specifier, context)
    return registerHooks({ ...others, resolve: quiet })
  },
})
