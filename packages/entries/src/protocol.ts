/** For participants and tools that speak the protocol themselves (docs/internals/wire.md): messages, names and limits. */
export * from '@verdict/protocol'
