/**
 * For tools that run a coordinator inside a program. In production it is a process:
 * docs/operate/configuration.md#running-a-replica.
 */
export * from '@verdict/coordinator'
