/** This package's version, which a replica reports in its status and its telemetry. */
export const version = '0.7.0'
