/** This package's version: `verdict --version` prints it, and a replica's telemetry carries it. */
export const version = '0.4.0'

/** The Node that the package `verdict` asks for in its `engines`. */
export const neededNode = '>=22.13'
