/** The package version that tracers and meters report. */
export const version = '0.13.0'
