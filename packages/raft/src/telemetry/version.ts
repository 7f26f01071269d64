/** Version of this package, as reported by tracers and meters. */
export const version = '0.14.0'
