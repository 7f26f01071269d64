/** This package's version: `verdict --version` prints it, and a replica's telemetry carries it. */
export const version = '0.14.0'
