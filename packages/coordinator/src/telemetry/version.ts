/** This package's version, which tracers and meters carry. */
export const version = '0.6.0'
