import { systemRandom } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { runProgram } from '../src/program.ts'

test('a command whose cleanup fails too reports every failure, beginning with the first', async () => {
  const lines: string[] = []
  const terminal = { out() {}, err: (text: string) => void lines.push(text), paint: (_: string, text: string) => text }
  async function withGroupClient(): Promise<never> {
    await using cleanup = new AsyncDisposableStack()
    cleanup.defer(() => Promise.reject(new Error('The folder cannot be removed.')))
    cleanup.defer(() => Promise.reject(new Error('The store cannot be closed.')))
    throw new Error('The disk is full.')
  }
  const context = { terminal, wallMs: Date.now, random: systemRandom, withGroupClient }
  expect(await runProgram(['setting', 'list'], '1.2.3', context)).toBe(1)
  expect(lines).toEqual([
    'verdict: The disk is full.\n',
    'verdict: The store cannot be closed.\n',
    'verdict: The folder cannot be removed.\n',
  ])
})
