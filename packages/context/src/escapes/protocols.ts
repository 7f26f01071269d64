// Tells reads from writes. Each reader gets the first bytes of one write to a socket, as Latin-1.
import { createHash } from 'node:crypto'

/** Something that may change the peer. */
export interface Sent {
  /** A command or a general word, never the application's data. */
  readonly what: string
  /** Whether the bytes leave open that it only reads. */
  readonly mayRead?: boolean
  readonly isLock?: boolean
  /** Whether it follows another command in the same write. */
  readonly isLater?: boolean
}

/** `matches` recognizes the protocol of a socket, and `read` gets each write from then on. */
export interface Protocol {
  matches(text: string): boolean
  read(text: string): Sent | undefined
}

const readingWords =
  / (?:m?gets?|find|fetch|read|list|count|search|lookup|exists|has|is|peek|ping|stats|check|verify|validate) /
const writingWords = / (?:and|or|in|out|set|add|put|create|update|delete|remove|mark|send|publish|\w+ed) /

/** Whether the name of a method, a path or a subject says that it only reads, as `getJobCounts` does. */
export function soundsLikeRead(name: string): boolean {
  const words = ` ${name.replaceAll(/[\W_]+|(?<=[a-z])(?=[A-Z])/g, ' ').toLowerCase()} `
  return readingWords.test(words) && !writingWords.test(words.replace(/^ get \w+ed /, ' '))
}

/** Whether the text has calls of JSON-RPC, all of which sound like reads. */
export function callsOnlyReads(text: string): boolean {
  return text.match(/(?<="method": ?")[^"]+/g)?.every(soundsLikeRead) ?? false
}

/** Matches the keys and the packages of locks. */
export const lockNames: RegExp = /(?<![bc])lock|mutex|semaphore/i

const redisWrites =
  /^(?:\w+\.)?(?:[HLMP]?SET\w*|HMSET|GET(?:SET|DEL)|[HX]?DEL|UNLINK|[HZ]?(?:IN|DE)CR\w*|APPEND|[LR]PUSHX?|\w*POP\w*|\w*MOVE|[LX]TRIM|LINSERT|\w*ADD|[LSZ]REM\w*|\w+STORE|RENAME\w*|FLUSH\w+|S?PUBLISH|MERGE|COPY|P?EXPIRE(?:AT)?|XACK)$/i
/** A program may generate its scripts. */
const maxScripts = 1_000
const readingScripts = new Set<string>()

function redisCommands(text: string): string[][] {
  const commands: string[][] = []
  const header = /([*$])(\d+)\r\n/y
  for (let found = header.exec(text); found; found = header.exec(text)) {
    if (found[1] === '*') commands.push([])
    else {
      commands.at(-1)?.push(text.slice(header.lastIndex, header.lastIndex + Number(found[2])))
      header.lastIndex += Number(found[2]) + 2
    }
  }
  return commands
}

function readRedis([command = '', first = '', ...rest]: readonly string[], at: number): Sent | undefined {
  const what = command.toUpperCase()
  const isLease = what === 'SET' && [/^nx$/i, /^[ep]x$/i].every((flag) => rest.some((word) => flag.test(word)))
  if (redisWrites.test(what)) return { what, isLock: isLease || lockNames.test(first), isLater: at > 0 }
  const script = what === 'EVAL' ? first : what === 'SCRIPT' && rest[0]
  if (script && !script.match(/(?<=['"])[\w.]+(?=['"])/g)?.some((word) => redisWrites.test(word))) {
    if (readingScripts.size < maxScripts) readingScripts.add(createHash('sha1').update(script, 'latin1').digest('hex'))
    return undefined
  }
  if (!['EVAL', 'EVALSHA', 'FCALL'].includes(what) || readingScripts.has(first)) return undefined
  return { what: 'a script', mayRead: true, isLock: lockNames.test(rest[1] ?? ''), isLater: at > 0 }
}

const sqlWrites = /(insert|replace|merge)\s+(?:ignore\s+)?into\s|(update)\s[^;]{1,200}?\sset\s|(delete)\s+from\s/i

function readSql(text: string): Sent | undefined {
  const found = sqlWrites.exec(text) ?? /^.{5,7}(call|truncate)\s/is.exec(text)
  const what = found?.slice(1).join('').toUpperCase()
  return what ? { what } : undefined
}

/** Whether the text consists of whole packets of MySQL, each of which starts with its length. */
function isMysql(text: string): boolean {
  const bytes = Buffer.from(text, 'latin1')
  let at = 0
  while (at + 4 < bytes.length && bytes.readUInt8(at + 3) < 8) at += 4 + (bytes.readUIntLE(at, 3) || Infinity)
  return at === bytes.length
}

/** Redis, MongoDB, PostgreSQL, MySQL, NATS and HTTP. */
export const protocols: readonly Protocol[] = [
  {
    matches: (text) => /^\*\d+\r\n\$/.test(text),
    read: (text) => redisCommands(text).map(readRedis).find(Boolean),
  },
  {
    // The command is the first key in an OP_MSG. OP_QUERY serves only the handshake.
    matches: (text) => ['\xdd\x07\0\0', '\xd4\x07\0\0'].includes(text.slice(12, 16)),
    read(text) {
      const what = /^(?:insert|update|delete|findAndModify|bulkWrite)\b/.exec(text.slice(26))?.[0]
      return what ? { what } : undefined
    },
  },
  {
    // A query, or else the first message: a login, a request for TLS or a cancellation.
    matches: (text) =>
      (/^[QPBXp]/.test(text) && text.startsWith('\0\0', 1)) ||
      ['\0\x03\0\0user', '\x04\xd2\x16'].some((code) => text.startsWith(code, 4)),
    read: readSql,
  },
  { matches: isMysql, read: readSql },
  {
    matches: (text) => /^(?:CONNECT \{|(?:H?PUB|SUB) \S+ .*\d\r\n|UNSUB \d)/.test(text),
    read(text) {
      const lines = [...text.matchAll(/^H?PUB (\S+) (\D)?/gm)]
      const mayWrite = lines.some(([, subject = '', replyTo]) => !(replyTo && soundsLikeRead(subject)))
      return mayWrite ? { what: 'a message', mayRead: true } : undefined
    },
  },
  // Requests have their own guards.
  { matches: (text) => /^[A-Z]+ \S+ HTTP\/1/.test(text) && !/^upgrade:|^CONNECT /im.test(text), read: () => undefined },
]

/** A line of StatsD, Graphite or syslog, or a log record. */
const telemetryLine = /^[\w.-]+(?::[\d.+-]+\|\w| [\d.-]+ \d{10})|^(?:\d+ )?<\d+>|"(?:level|severity|short_message)":/

/** In any other protocol, all bytes may change something, unless they look like a read or like telemetry. */
export function readUnknown(text: string): Sent | undefined {
  const plain = text.replaceAll('\0', '') // SQL Server uses UTF-16
  const isRead = /^(?:gets?|mg|stats|version|p[io]ng|connect \S+ http)\b|select\s[^;]{1,2000}?\sfrom\s/i.test(plain)
  const isHarmless = isRead || callsOnlyReads(text) || telemetryLine.test(text) || text.trim() === ''
  return isHarmless && !(isRead && readSql(plain)) ? undefined : { what: 'data', mayRead: true }
}
