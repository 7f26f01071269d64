import { expect, test } from 'vitest'
import { type CommandContext, print } from '../src/command-context.ts'

test('control characters from a service or client are escaped on the terminal', () => {
  const out: string[] = []
  const context = { terminal: { out: (text: string) => out.push(text) } } as unknown as CommandContext
  const holders = [{ owner: 'jobs', process: '\u001b[2K\rbilling\nother', token: 7, value: null }]
  print(
    context,
    undefined,
    { holders },
    ({ holders: [holder] }) => `${holder?.owner} (${holder?.process}) ${holder?.token}\n`,
  )
  expect(out.join('')).toBe('jobs (\\x1b[2K\\x0dbilling\\x0aother) 7\n')
})
