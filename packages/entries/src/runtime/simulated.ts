/** A deterministic clock, random numbers and message bus derived from one seed, for simulations. */
export * from '@verdict/runtime/simulated'
