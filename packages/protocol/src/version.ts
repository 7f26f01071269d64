/** Verdict's version, for telemetry and reports. Copies in one process share their state only if it is the same. */
export const version = '0.14.0'
