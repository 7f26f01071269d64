/** The package version that tracers and meters report. */
export const version = '0.14.0'
