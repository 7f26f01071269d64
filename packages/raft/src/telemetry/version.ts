/** Version of this package, as reported by tracers and meters. */
export const version = '0.13.0'
