/** A clock, random numbers and a message bus, for programs that use `verdict/raft`. */
export * from '@verdict/runtime'
