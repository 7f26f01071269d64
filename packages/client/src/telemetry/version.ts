/** This package's version: tracers and meters carry it. */
export const version = '0.5.0'
