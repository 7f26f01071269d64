import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  type LaneKind,
  type MessageEvent,
  makePicture,
  type Picture,
  type PictureEvent,
} from '../../packages/cli/src/picture/picture.ts'

const folder = join(import.meta.dirname, 'transcripts')

/** How long a message is on its way, in steps: it arrives before what it causes. */
const deliverySteps = 0.7

/**
 * Makes a picture of the transcript whose file name begins so.
 * @throws Error when there is none
 */
export function readTranscript(name: string): Picture {
  const file = readdirSync(folder).find((one) => one.startsWith(name))
  if (file === undefined) throw new Error(`No transcript in test/protocol/transcripts begins with ${name}.`)
  return pictureOf(readFileSync(join(folder, file), 'utf8'))
}

/** Each line is one step, since a transcript has an order and no time. */
function pictureOf(transcript: string): Picture {
  const lines = transcript.split('\n')
  const story = new Story()
  let isStatus = false
  for (const line of lines) {
    if (line.startsWith('> ')) isStatus = line === '> status'
    if (line.startsWith('> ')) story.command(line.slice(2).split(' '))
    else if (line.startsWith('    ') && !isStatus) story.event(line.trim())
  }
  const title = lines[0]?.replace(/^# \d+\. /, '').split('. ')[0] ?? ''
  return makePicture(title, 'order', story.complete(), (lane) => story.lanes.get(lane))
}

class Story {
  readonly lanes = new Map<string, LaneKind>([['log', 'replica']])
  readonly #events: PictureEvent[] = []
  readonly #locks = new Map<string, number>()
  #leader = ''
  #step = 0

  command([name = '', actor = '', ...others]: readonly string[]): void {
    if (name === 'participants')
      for (const participant of [actor, ...others]) this.lanes.set(participant, 'participant')
    if (name === 'call' || name === 'called' || name === 'submit') this.lanes.set(actor, 'client')
    // The calls of such a scene went before it.
    if (name === 'called') for (const participant of others) this.#lock(participant)
    if (name === 'lead') {
      this.lanes.set(actor, 'replica')
      this.#leader = actor
      this.#moment(actor, 'started', `${actor} leads`)
    }
    if (name === 'crash') this.#moment(actor, 'died', `${actor} is killed`)
    if (name === 'timeout') this.#moment(actor, 'note', 'the time is over')
    if (name === 'rollback-prepared') this.#moment(actor, 'note', 'the database loses the branch')
  }

  event(line: string): void {
    const [, from, to, lost, text] = /^(\S+) → (\S+) (lost: )?(.*)$/.exec(line) ?? []
    if (from !== undefined && to !== undefined && text !== undefined) {
      const message = { from, to: to === 'leader' ? this.#leader : to, text: withoutList(text) }
      if (lost === undefined) this.#send(message)
      else this.#lose(message)
      return
    }
    const [lane = '', ...words] = line.split(' ')
    this.#happen(lane, withoutList(words.join(' ')))
  }

  complete(): readonly PictureEvent[] {
    this.#step += 1
    for (const lane of this.#locks.keys()) this.#unlock(lane)
    return this.#events
  }

  #happen(lane: string, text: string): void {
    if (/^(seals|writes row)/.test(text)) return
    if (text.startsWith('opens')) this.#lock(lane)
    const [, onDisk] = /^has on disk: (?:row )?(.*?)(?:, (?:no )?effects.*)?$/.exec(text) ?? []
    if (onDisk === undefined) this.#moment(lane, text.startsWith('starts') ? 'started' : 'note', text)
    else if (lane === 'log' && /^(committed|aborted)$/.test(onDisk)) {
      this.#moment(lane, 'decided', `${onDisk.toUpperCase()}: on a majority of disks`)
    } else {
      const at = this.#next()
      this.#events.push({ kind: 'work', at, until: at + 0.1, lane, what: 'flush', text: `on disk: ${onDisk}` })
    }
    if (/rolls back|^has on disk: row (committed|aborted)/.test(text)) this.#unlock(lane)
  }

  #send(message: Pick<MessageEvent, 'from' | 'to' | 'text'>): void {
    const at = this.#next()
    this.#events.push({ kind: 'message', at, arrived: at + deliverySteps, ...message })
  }

  /** The transcript shows a lost message twice: when it is sent, and when it is lost. */
  #lose({ from, to, text }: Pick<MessageEvent, 'from' | 'to' | 'text'>): void {
    const index = this.#events.findLastIndex(
      (event) => event.kind === 'message' && event.from === from && event.to === to && event.text === text,
    )
    const sent = this.#events[index]
    if (sent?.kind !== 'message') return
    const { arrived: _, ...lost } = sent
    this.#events[index] = lost
  }

  #moment(lane: string, what: 'died' | 'started' | 'decided' | 'note', text: string): void {
    this.#events.push({ kind: 'moment', at: this.#next(), lane, what, text })
  }

  #next(): number {
    this.#step += 1
    return this.#step
  }

  #lock(lane: string): void {
    if (!this.#locks.has(lane)) this.#locks.set(lane, this.#step)
  }

  #unlock(lane: string): void {
    const at = this.#locks.get(lane)
    if (at === undefined) return
    this.#events.push({ kind: 'work', at, until: this.#step, lane, what: 'locks', text: 'holds locks' })
    this.#locks.delete(lane)
  }
}

/** All messages of a scene are about one list. */
function withoutList(text: string): string {
  return text.replace(/ (for )?list A( \[.*\])?/, '')
}
