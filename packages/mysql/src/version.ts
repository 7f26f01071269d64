/** This package's version: its tracer carries it. */
export const version = '0.7.0'
