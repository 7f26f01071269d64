import { attack, type Mutant, test } from './mutant.ts'

/** Formats of groups and versions of packets (docs/operate/upgrading.md). */
export const formatMutants: readonly Mutant[] = [
  {
    fault: 'a kind of command is written to a group that does not have it yet',
    package: 'coordinator',
    code: `if (format > newest || !isOf(command.kind, format))
        throw`,
    replacement: `if (format > newest)
        throw`,
    caughtBy: [test('coordinator/command', 'no kind or format is written that the group does not have yet')],
  },
  {
    fault: 'a command of a later format is guessed at',
    package: 'coordinator',
    code: 'if (format < firstFormat || format > newest) throw',
    replacement: 'if (format < firstFormat) throw',
    caughtBy: [test('coordinator/command', 'a command of another version stops the replica instead of being guessed')],
  },
  {
    fault: 'a command of an unknown kind is skipped',
    package: 'coordinator',
    code: `if (!isOf(command.kind, format))
        throw new`,
    replacement: `if (!isOf(command.kind, format) && format < 0)
        throw new`,
    caughtBy: [test('coordinator/command', 'a command of an unknown kind stops the replica instead of being skipped')],
  },
  {
    fault: 'a replica follows to a format that it does not read',
    package: 'coordinator',
    code: 'if (to > newest) throw new UnreadableStateError(',
    replacement: 'if (to < 0) throw new UnreadableStateError(',
    caughtBy: [
      test(
        'coordinator/format',
        'a replica that cannot follow stops at the entry that raises the format, before anything of it',
      ),
    ],
  },
  {
    fault: 'a leader raises its group to what it does not read itself',
    package: 'coordinator',
    code: 'if (to > newestFormat) {',
    replacement: 'if (to < 0) {',
    caughtBy: [test('coordinator/upgrade', 'the format is not raised beyond what the leader reads')],
  },
  {
    fault: 'a leader writes the first format for ever',
    package: 'coordinator',
    code: 'encode(command, formatOf(space))',
    replacement: 'encode(command, 1)',
    caughtBy: [
      attack(
        'upgrade',
        'a rolling upgrade and downgrade under load commits everything, stops no replica, and uses the new format last',
      ),
    ],
  },
  {
    fault: 'a leader writes the newest format that it knows, before its group was raised to it',
    package: 'coordinator',
    code: 'encode(command, formatOf(space))',
    replacement: 'encode(command, machineVersion.newestFormat)',
    caughtBy: [
      attack(
        'upgrade',
        'a rolling upgrade and downgrade under load commits everything, stops no replica, and uses the new format last',
      ),
    ],
  },
  {
    fault: 'an installed state image is shown though it cannot be read',
    package: 'raft',
    code: 'installed: () => options.machine.check?.(this.#disk.space),',
    replacement: 'installed: () => undefined,',
    caughtBy: [
      attack(
        'upgrade',
        'a replica that was away meanwhile takes a state image, finds that it cannot read it, and applies nothing to it',
      ),
    ],
  },
  {
    fault: 'a packet of a later version is read as one of this',
    package: 'protocol',
    code: 'if (bytes[0] !== version) {',
    replacement: 'if (bytes[0] === 0) {',
    caughtBy: [test('protocol/codec', 'of a later version is refused by name, and its request can be answered')],
  },
]
