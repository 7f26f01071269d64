import { expect, test } from 'vitest'
import { type LaneKind, makePicture, type PictureEvent } from '../src/picture/picture.ts'
import { drawSvg, drawSvgFile } from '../src/picture/svg.ts'
import { drawText } from '../src/picture/text.ts'

const kinds: Readonly<Record<string, LaneKind>> = { shop: 'client', stock: 'participant', n1: 'replica', n2: 'replica' }

const refused: readonly PictureEvent[] = [
  { kind: 'message', at: 10, arrived: 10.4, from: 'shop', to: 'stock', text: 'call reserve' },
  { kind: 'work', at: 10.4, until: 62, lane: 'stock', what: 'locks', text: 'holds locks' },
  { kind: 'message', at: 12, from: 'shop', text: 'commit' },
  { kind: 'moment', at: 12.2, lane: 'n1', what: 'died', text: 'n1 is killed' },
  { kind: 'message', at: 50, arrived: 50.3, from: 'shop', to: 'n2', text: 'commit' },
  { kind: 'work', at: 60, until: 60.5, lane: 'n2', what: 'flush', text: 'flush the decision' },
  { kind: 'moment', at: 61, lane: 'n2', what: 'decided', text: 'ABORTED: on a majority of disks' },
  { kind: 'message', at: 61, arrived: 61.3, from: 'n2', to: 'shop', text: 'answer: aborted' },
  { kind: 'message', at: 61.1, arrived: 62, from: 'n2', to: 'stock', text: 'answer: aborted' },
]

test('a text picture shows lost messages, crashes, flushes, locks and the decision', () => {
  const picture = makePicture('A refusal', 'ms', refused.toReversed(), (lane) => kinds[lane])
  expect(drawText(picture)).toBe(`A refusal

     ms     shop     stock       n1        n2
    0.0       ├─────────▶         │         │     call reserve
    2.0       ├──✕      ┃         │         │     commit (lost)
    2.2       │         ┃         ✕         │     n1 is killed
              ┊         ┇                   ┊     38 ms pass
   40.0       ├─────────────────────────────▶     commit
   50.0       │         ┃                   ◆     flush the decision
   51.0       │         ┃                   ●     ABORTED: on a majority of disks
   51.0       ◀─────────◀───────────────────┤     answer: aborted
`)
})

test('names and messages from services are escaped in a terminal and in an SVG', () => {
  const hostile = '\u001b[2K\r</text><script>alert("\u202e")</script>'
  const events: readonly PictureEvent[] = [
    { kind: 'message', at: 0, arrived: 1, from: hostile, to: 'n1', text: hostile },
    { kind: 'moment', at: 2, lane: 'n1', what: 'decided', text: hostile },
  ]
  const picture = makePicture(hostile, 'ms', events, () => 'client')
  for (const drawn of [drawText(picture), drawSvg(picture).text, drawSvgFile(picture)]) {
    expect(drawn).toContain('\\x1b[2K\\x0d')
    expect(drawn.replaceAll('\n', '')).not.toMatch(/[\p{Cc}\p{Bidi_Control}]/u)
  }
  expect(drawSvg(picture).text).not.toMatch(/script>|style=/)
})

test('a picture fits into its columns, however many lanes and words it has', () => {
  const events = Array.from(
    { length: 200 },
    (_, at): PictureEvent => ({
      kind: 'message',
      at,
      arrived: at,
      from: 'n1',
      to: `service-${at % 60}`,
      text: 'a long text '.repeat(9),
    }),
  )
  const lines = drawText(makePicture('Many', 'ms', events, () => 'participant')).split('\n')
  expect(lines.filter((line) => line.length > 100)).toEqual([])
  expect(lines.at(-2)).toMatch(/^Left out: service-\d/)
})
