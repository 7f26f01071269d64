import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { decodeText, readText } from './text-file.ts'

// Certificates, keys and logins are given as the path of a file or as its content, in any form in which platforms and
// editors save them. A value that is no content looks like a path, but may still be a secret, so no message contains
// any part of it. All settings that may be a secret are read here.

/** The kind of content that a setting needs. */
export interface Content {
  /** For messages, as in `the seed of an nkey (SU…)`. */
  readonly what: string
  /** Returns the content in a text, in a usable form; undefined when there is none. */
  readonly find: (text: string) => string | undefined
}

/** Certificates and keys. */
export const pem: Content = {
  what: 'PEM text, which begins with -----BEGIN',
  find: (text) => (text.includes('-----BEGIN') ? text : undefined),
}

/** Returns the content of a value itself; undefined if that is the path of a file. */
export function contentIn(value: string, { find }: Content): string | undefined {
  for (const text of textsIn(value)) {
    const found = find(text)
    if (found !== undefined) return found
  }
  return undefined
}

/**
 * Returns the content of a setting, or of the file that it names.
 * @param name the setting, for messages
 * @throws Error that explains the problem without any part of the value
 */
export function readContent(name: string, value: string, content: Content): string {
  const held = contentIn(value, content)
  if (held !== undefined) return held
  let text: string
  try {
    text = readText(value)
  } catch (error) {
    throw new Error(
      `${name} is neither ${content.what}, nor the path of a file that can be read (${whyUnread(error, value)})`,
    )
  }
  const found = contentIn(text, content)
  if (found !== undefined) return found
  throw new Error(`${name} names a file that does not hold ${content.what}`)
}

/**
 * Returns why a file cannot be read, without its path: the system's code and how much of the path exists, or how to
 * save the file.
 */
export function whyUnread(error: unknown, path: string): string {
  if (!(error instanceof Error)) return 'unreadable'
  if (!('code' in error)) return error.message
  return error.code === 'ENOENT' ? `ENOENT: ${folderOf(path)} has no file with that name` : String(error.code)
}

/** Returns the last existing folder on the path of a file. */
function folderOf(path: string): string {
  let folder = dirname(resolve(path))
  while (!existsSync(folder)) folder = dirname(folder)
  return folder
}

/** Whether a name, such as that of a host, looks like a login or a key that was given by mistake. */
export function looksSecret(name: string): boolean {
  return [...textsIn(name)].some(
    (text) => /:\/\/|-----|^S[UAOCNX][A-Z2-7]{40}|verdict-secret-\d+-\d+-/i.test(text) || /^eyJ[\w-]{17}/.test(text),
  )
}

const maxEncodings = 2 // base64 text in a file that was encoded again

const encodings = { base64: /^[\w+/-]{16,}={0,2}$/, hex: /^([\da-f]{2}){8,}$/i } as const

/** Yields a text, and the texts that it encodes. */
function* textsIn(value: string, depth = 0): Generator<string> {
  yield withLines(value)
  if (depth === maxEncodings) return
  const packed = value.replace(/\s/g, '')
  for (const encoding of ['base64', 'hex'] as const) {
    if (!encodings[encoding].test(packed)) continue
    const text = decoded(Buffer.from(packed, encoding))
    if (text !== undefined) yield* textsIn(text, depth + 1)
  }
}

function decoded(bytes: Uint8Array): string | undefined {
  try {
    return decodeText(bytes)
  } catch {
    return undefined // no text
  }
}

const frame = /(-{5,6}(?:BEGIN|END) [A-Z0-9 ]+-{5,6})/

/**
 * Restores the ends of lines, which certificates and credentials need. Variables often have `\n` or a space instead.
 */
function withLines(text: string): string {
  const lines = text.replaceAll('\\r', '').replaceAll('\\n', '\n')
  if (lines.includes('\n') || !frame.test(lines)) return lines
  const parts = lines.split(frame).map((part) => (frame.test(part) ? part : part.trim().replaceAll(' ', '\n')))
  return `${parts.filter((part) => part !== '').join('\n')}\n`
}
