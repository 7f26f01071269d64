import { type Mutant, test } from './mutant.ts'

/** Who may use the console, and how the console and the command line show the text of others. */
export const consoleMutants: readonly Mutant[] = [
  {
    fault: 'the cookie alone runs a command',
    package: 'cli',
    code: 'hasCookie && hasPrefix',
    replacement: 'hasCookie',
    caughtBy: [test('cli/console', 'neither reveals the secret path nor runs a command')],
  },
  {
    fault: 'the secret path alone opens the console',
    package: 'cli',
    code: 'hasCookie && hasPrefix',
    replacement: 'hasPrefix',
    caughtBy: [test('cli/console', 'pages are refused without the session cookie')],
  },
  {
    fault: 'a form of the console that is sent twice runs its command twice',
    package: 'cli',
    code: 'use.result ??= run()',
    replacement: 'use.result = run()',
    caughtBy: [test('cli/console', 'however often it is sent or its result is reloaded')],
  },
  {
    fault: 'a form of the console runs with a ticket that was not issued, or has been forgotten',
    package: 'cli',
    code: 'const use = this.#tickets.get(ticket)',
    replacement: 'const use = this.#tickets.get(ticket) ?? {}',
    caughtBy: [test('cli/console', 'is not run')],
  },
  {
    fault: 'a message can reorder the text of the console',
    package: 'cli',
    code: 'escapeLines(String(part))',
    replacement: 'String(part)',
    caughtBy: [test('cli/console', 'contains a character that changes the direction of text')],
  },
  {
    fault: 'control characters in JSON and in errors reach the terminal',
    package: 'cli',
    code: 'protectTerminal(context.terminal)',
    replacement: 'context.terminal',
    caughtBy: [test('cli/text', 'and JSON keeps its values')],
  },
]
