import { expect, test } from 'vitest'
import { createLog } from '../src/index.ts'
import { diagnosticsTo } from '../src/sdk.ts'

interface Line {
  readonly msg: string
  readonly count: number
}

function recorded() {
  const lines: Line[] = []
  const destination = { write: (line: string) => void lines.push(JSON.parse(line) as Line) }
  return { diagnostics: diagnosticsTo(createLog({ name: 'small', level: 'info', destination })), lines }
}

test('a repeated message of the SDK is logged ever more rarely, and a new one at once', () => {
  const { diagnostics, lines } = recorded()
  for (let n = 0; n < 1_000; n++) diagnostics.error('{"stack":"Error: at …","message":"connect ECONNREFUSED"}')
  expect(lines.map(({ count }) => count)).toEqual([1, 2, 4, 8, 16, 32, 64, 128, 256, 512])
  expect(lines[0]?.msg).toBe('OpenTelemetry: connect ECONNREFUSED')
  diagnostics.warn('a queue is full')
  expect(lines.at(-1)).toMatchObject({ msg: 'OpenTelemetry: a queue is full', count: 1 })
})

test('messages that differ each time do not flood the log', () => {
  const { diagnostics, lines } = recorded()
  for (let n = 0; n < 10_000; n++) diagnostics.error(`dropped span ${n}`)
  expect(lines.length).toBeLessThan(120)
})

test('an error without a message is logged, too', () => {
  const { diagnostics, lines } = recorded()
  diagnostics.error('{"code":14}')
  diagnostics.error(new Error('the port is taken') as never)
  expect(lines.map(({ msg }) => msg)).toEqual(['OpenTelemetry: {"code":14}', 'OpenTelemetry: the port is taken'])
})
