const alphabet = 'abcdefghijklmnopqrstuvwxyz234567'

const letterA = 'a'.charCodeAt(0)
const digitTwo = '2'.charCodeAt(0)

/** Lower-case base32 (RFC 4648 alphabet, no padding): safe in NATS subjects and in names of prepared transactions. */
export function toBase32(bytes: Uint8Array): string {
  const codes = new Array<number>(base32Length(8 * bytes.length))
  let length = 0
  let buffer = 0
  let bits = 0
  for (let at = 0; at < bytes.length; at += 1) {
    buffer = (buffer << 8) | (bytes[at] as number)
    bits += 8
    while (bits >= 5) {
      bits -= 5
      codes[length++] = alphabet.charCodeAt((buffer >>> bits) & 31)
    }
    buffer &= (1 << bits) - 1
  }
  if (bits > 0) codes[length] = alphabet.charCodeAt((buffer << (5 - bits)) & 31)
  return String.fromCharCode(...codes)
}

/** Number of base32 characters that `bits` bits take. */
function base32Length(bits: number): number {
  return Math.ceil(bits / 5)
}

/** The source of a regular expression for base32 of `bits` bits. */
export function base32Pattern(bits: number): string {
  return `[a-z2-7]{${base32Length(bits)}}`
}

const digits = /^[a-z2-7]*$/

/** Whether `text` is base32 of exactly `bits` bits (rounded up to a whole character). */
export function isBase32(text: string, bits: number): boolean {
  return text.length === base32Length(bits) && digits.test(text)
}

/** A whole number of `bits` bits as base32 of fixed length. */
export function numberToBase32(value: number, bits: number): string {
  let text = ''
  let rest = value
  for (let digits = base32Length(bits); digits > 0; digits -= 1) {
    text = alphabet.charAt(rest % 32) + text
    rest = Math.floor(rest / 32)
  }
  return text
}

/** Reads what `numberToBase32` wrote. The text must be base32. */
export function base32ToNumber(text: string): number {
  let value = 0
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at)
    value = value * 32 + (code >= letterA ? code - letterA : code - digitTwo + 26)
  }
  return value
}
