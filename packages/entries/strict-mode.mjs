/**
 * A plugin that puts every file of the bundle into strict mode, in which the sources are written and tested. CommonJS
 * is otherwise sloppy: a function that passes on its `this` changes it, and a failed assignment is silent.
 *
 * A bundled library shares those files, so it must be strict by itself, as every ES module is. Otherwise the build
 * fails, because the library would behave differently from its own package.
 */
export const strictMode = {
  name: 'strict-mode',
  // Rolldown's option `strict` would put the directive after the banner, where it has no effect.
  outputOptions: ({ banner, ...options }) => ({
    ...options,
    banner: (chunk) => `'use strict';\n${banner?.(chunk) ?? ''}`,
  }),
  moduleParsed({ id, code, inputFormat }) {
    if (inputFormat !== 'cjs' || this.parse(code).body.some(({ directive }) => directive === 'use strict')) return
    this.error(`${id} is not in strict mode, and the bundle is. Declare its package as a dependency in package.json.`)
  },
}
