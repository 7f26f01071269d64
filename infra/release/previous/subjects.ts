export const recipesFolder = 'test/processes/recipes/'

/**
 * What the check covers, with the tests of the previous release that run it. Those tests take their programs from the
 * pages and the examples of their own commit. `names` and `types` run no code.
 */
export const subjects = {
  names: [],
  types: [],
  examples: [
    'test/smoke/{quickstart,readme}.test.ts',
    'test/processes/readme/*.test.ts',
    'test/processes/raft/readme.test.ts',
    'test/processes/install/test-runners.slow.test.ts',
  ],
  recipes: [`${recipesFolder}*.test.ts`],
} as const satisfies Record<string, readonly string[]>

export type Subject = keyof typeof subjects
