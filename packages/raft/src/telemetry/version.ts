/** Version of this package, as reported by tracers and meters. */
export const version = '0.11.0'
