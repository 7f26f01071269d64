import { decodeCommand } from '../../../packages/coordinator/src/core/machine/command.ts'
import { indexOf, isLogKey } from '../../../packages/raft/src/store/lmdb/key.ts'
import { decodeBlock } from '../../../packages/raft/src/store/log-blocks.ts'

const checksumBytes = 4

/** Whether a value of a replica's store is a block of its log with a decision. */
export function hasDecision(key: Buffer, value: Buffer): boolean {
  if (!isLogKey(key)) return false
  const entries = decodeBlock(value.subarray(checksumBytes), indexOf(key))
  return entries.some((entry) => entry.kind === 'command' && decodeCommand(entry.command).kind === 'decide')
}
