/** This package's version, which tracers and meters carry. */
export const version = '0.7.0'
