/** This package's version. Copies of Verdict in one process share their state only if it is the same. */
export const version = '0.7.0'
