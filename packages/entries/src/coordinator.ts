/** For tools that run a coordinator inside a program. In production it is a process: docs/operate/configuration.md#a-replica-as-a-process. */
export * from '@verdict/coordinator'
