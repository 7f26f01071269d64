import { readFileSync } from 'node:fs'

/**
 * Reads a text file as editors and shells save it: in UTF-8, or in UTF-16 as PowerShell writes it, with or without a
 * byte-order mark.
 * @throws the system's error when the file cannot be read, or an error that explains how to save it
 */
export function readText(path: string): string {
  return decodeText(readFileSync(path))
}

/** Decodes the bytes of a text in the same way. @throws Error that explains how to save it */
export function decodeText(bytes: Uint8Array): string {
  try {
    return new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes)
  } catch (cause) {
    throw new Error('it is neither in UTF-8 nor in UTF-16: save it as UTF-8', { cause })
  }
}

/**
 * JSON, keys and certificates begin with an ASCII character. Without a byte-order mark, a zero beside it shows UTF-16.
 */
function encodingOf([first, second]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (first === undefined || second === undefined) return 'utf-8'
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le'
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be'
  return 'utf-8'
}
