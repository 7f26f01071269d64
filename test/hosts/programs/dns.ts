// A DNS server: `dns.ts ADDRESS FILE`. The file maps names to IPv4 addresses, and is read for each query.
import { createSocket } from 'node:dgram'
import { readFileSync } from 'node:fs'

const [, , ownAddress, file = ''] = process.argv
const headerBytes = 12
const typeA = 1
const [found, noSuchName] = [0x8580, 0x8583]
/** A pointer to the name in the question, type A, class IN, one second to live, and four bytes of data. */
const recordHead = [0xc0, headerBytes, 0, typeA, 0, 1, 0, 0, 0, 1, 0, 4]

function answer(query: Buffer): Buffer {
  const labels: string[] = []
  let offset = headerBytes
  for (let length = query.readUInt8(offset); length > 0; length = query.readUInt8(offset)) {
    labels.push(query.toString('latin1', offset + 1, offset + 1 + length))
    offset += 1 + length
  }
  const records: Record<string, string> = JSON.parse(readFileSync(file, 'utf8'))
  const address = records[labels.join('.').toLowerCase()]
  const hasRecord = address !== undefined && query.readUInt16BE(offset + 1) === typeA
  const header = Buffer.alloc(headerBytes)
  header.writeUInt16BE(query.readUInt16BE(0), 0)
  header.writeUInt16BE(address === undefined ? noSuchName : found, 2)
  header.writeUInt16BE(1, 4)
  header.writeUInt16BE(hasRecord ? 1 : 0, 6)
  const question = query.subarray(headerBytes, offset + 5)
  const record = hasRecord ? [...recordHead, ...address.split('.').map(Number)] : []
  return Buffer.concat([header, question, Buffer.from(record)])
}

const socket = createSocket('udp4')
// A reply to a host that is cut off fails, and is lost like any other packet.
socket.on('message', (query, from) => socket.send(answer(query), from.port, from.address, () => {}))
socket.bind(53, ownAddress, () => console.log('listening'))
