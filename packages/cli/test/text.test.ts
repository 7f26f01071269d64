import { encodePayload, type Revision } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { type CommandContext, print } from '../src/command-context.ts'
import { protectTerminal } from '../src/terminal/terminal.ts'
import { FakeGroup } from './fake-group.ts'
import { controls, examples, randomMessage } from './random-text.ts'
import { recorded } from './samples.ts'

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

test('no command prints a control character as text, as JSON or in an error, and JSON keeps its values', async () => {
  for (const message of examples(3).map(randomMessage)) {
    const keys = { 'setting/motd': [{ mark: 7 as Revision, value: encodePayload({ [message]: message }, 'A value') }] }
    const reports = { n1: { lacking: message } }
    const group = new FakeGroup({ leader: 'n1', found: { ...recorded, about: message }, keys, reports })
    const show = ['txn', 'show', recorded.id]
    for (const args of [show, ['doctor'], ['setting', 'list'], ['setting', 'set', 'motd', message], [message]]) {
      const { out, err } = await group.run(...args)
      expect(out + err).toContain('MESSAGE')
      expect(out + err).not.toMatch(controls)
    }
    const { out } = await group.run(...show, '--json')
    expect(out).not.toMatch(controls)
    expect(JSON.parse(out)).toMatchObject({ about: message })
  }
})

test('the terminal keeps the colours of a command, and escapes the text in them', () => {
  const written: string[] = []
  const write = (text: string) => written.push(text)
  const { out, paint } = protectTerminal({ out: write, err: write, paint: (_, text) => `\u001b[31m${text}\u001b[39m` })
  out(`${paint('red', '\u001b[32ma')}\u001b[2K\u061c\n`)
  expect(written).toEqual(['\u001b[31m\\x1b[32ma\u001b[39m\\x1b[2K\\u061c\n'])
})
