import { crc32 } from 'node:zlib'
import type { LogIndex } from '../../src/core/log/entry.ts'
import type { StateMachine, StateSpace } from '../../src/core/log/space.ts'
import { type Call, stateAfter } from './register.ts'

/** A call in the log. Each has its own id. */
export interface Command {
  readonly id: string
  readonly call: Call
}

/** The result of one entry at one replica. */
export interface Applied {
  readonly index: LogIndex
  readonly command: string
  readonly found: string
  /** Digest of all entries up to here, in their order. */
  readonly digest: string
}

/**
 * Number of commands that the space keeps beside the registers. With their padding they exceed one chunk of a state
 * image.
 */
const recentCommands = 24
const padding = '.'.repeat(120)

export function encodeCommand(command: Command): Uint8Array {
  return Buffer.from(JSON.stringify(command))
}

/** Keeps registers in the replicated space, and other keys that are added and deleted. */
export function registerMachine(observe: (applied: Applied) => void): StateMachine<string> {
  return {
    apply(space, index, bytes) {
      const command = text(bytes)
      const { call } = JSON.parse(command) as Command
      const found = registerValue(space, call.key)
      const digest = String(crc32(`${text(space.get('digest'))} ${index} ${command}`))
      put(space, registerKey(call.key), stateAfter(found, call))
      put(space, 'digest', digest)
      put(space, recentKey(index), command + padding)
      for (const [key] of space.list('recent/', 2 * recentCommands)) {
        if (key > recentKey(index - recentCommands)) break
        space.delete(key)
      }
      observe({ index, command, found, digest })
      return found
    },
  }
}

/** The value of a register, as applied by one replica. */
export function registerValue(space: Pick<StateSpace, 'get'>, key: string): string {
  return text(space.get(registerKey(key)))
}

function registerKey(key: string): string {
  return `register/${key}`
}

function recentKey(index: number): string {
  return `recent/${String(index).padStart(8, '0')}`
}

function put(space: StateSpace, key: string, value: string): void {
  space.put(key, Buffer.from(value))
}

function text(bytes: Uint8Array | undefined): string {
  return Buffer.from(bytes ?? []).toString()
}
