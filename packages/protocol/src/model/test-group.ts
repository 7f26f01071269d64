/** The start of the incarnation of every group that `startInProcess` creates. */
export const testGroupPrefix = 'test'
