import { once } from 'node:events'
import { type ClientHttp2Session, connect } from 'node:http2'
import { Client, credentials } from '@grpc/grpc-js'

/** Writes to etcd, and reports to the callback whether the write succeeded. */
export type Put = (key: Uint8Array, value: Uint8Array, whenAnswered: (isDone: boolean) => void) => void

/** How a Node program may speak to etcd. */
export const etcdClients = ['http2', 'grpc-js'] as const
export type EtcdClient = (typeof etcdClients)[number]

const putPath = '/etcdserverpb.KV/Put'
const transactionPath = '/etcdserverpb.KV/Txn'
const frameHeaderBytes = 5

/** Sends a request of gRPC, and reports to the callback whether it succeeded. */
type Send = (path: string, request: Buffer, whenAnswered: (isDone: boolean) => void) => void

/** Connects to one member, several times, and writes over each connection in turn. */
export async function connectEtcd(client: EtcdClient, url: string, connections: number): Promise<Put> {
  const send = await inTurn(connections, () => (client === 'http2' ? overHttp2(url) : overGrpc(url)))
  return (key, value, whenAnswered) => send(putPath, putRequest(key, value), whenAnswered)
}

/** Like `connectEtcd` over HTTP/2, but each write is a transaction that leaves an existing key unchanged. */
export async function connectCreating(url: string, connections: number, authority?: Buffer): Promise<Put> {
  const send = await inTurn(connections, () => overHttp2(url, authority))
  return (key, value, whenAnswered) => send(transactionPath, createRequest(key, value), whenAnswered)
}

async function inTurn(connections: number, open: () => Promise<Send>): Promise<Send> {
  const sends = await Promise.all(Array.from({ length: connections }, open))
  let next = 0
  return (path, request, whenAnswered) => sends[next++ % connections]?.(path, request, whenAnswered)
}

/**
 * By Node's HTTP/2 and nothing over it: it leaves etcd more of a small machine's CPU than any client that people use.
 */
async function overHttp2(url: string, ca?: Buffer): Promise<Send> {
  const session: ClientHttp2Session = connect(url, { ca })
  await once(session, 'connect')
  session.on('error', () => {}) // its streams close without a status
  return (path, request, whenAnswered) => {
    const stream = session.request({
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
    })
    let status: unknown
    stream.on('trailers', (trailers) => {
      status = trailers['grpc-status']
    })
    stream.on('error', () => {}) // 'close' follows, with no status
    stream.on('close', () => whenAnswered(status === '0'))
    stream.resume()
    stream.end(frameOf(request))
  }
}

/** By the library that clients of etcd for Node are built on. */
async function overGrpc(url: string): Promise<Send> {
  // Else the library lets all clients of one address share one connection.
  const client = new Client(new URL(url).host, credentials.createInsecure(), { 'grpc.use_local_subchannel_pool': 1 })
  const asIs = (bytes: Buffer): Buffer => bytes
  return (path, request, whenAnswered) => {
    client.makeUnaryRequest(path, asIs, asIs, request, (error) => whenAnswered(error === null))
  }
}

/** An etcdserverpb.PutRequest: key in field 1, value in field 2. */
function putRequest(key: Uint8Array, value: Uint8Array): Buffer {
  return Buffer.concat([field(1, key), field(2, value)])
}

/** An etcdserverpb.TxnRequest: field 1 compares the key's revision of creation with 0, and field 2 then puts it. */
function createRequest(key: Uint8Array, value: Uint8Array): Buffer {
  const [targetIsCreation, creationIsZero] = [Uint8Array.of(2 << 3, 1), Uint8Array.of(5 << 3, 0)]
  const isAbsent = Buffer.concat([targetIsCreation, field(3, key), creationIsZero])
  return Buffer.concat([field(1, isAbsent), field(2, field(2, putRequest(key, value)))])
}

function field(number: number, bytes: Uint8Array): Buffer {
  return Buffer.concat([fieldHeader(number, bytes.length), bytes])
}

/** Protobuf's: number and type of the field in one byte, then the length, seven bits a byte. */
function fieldHeader(field: number, length: number): Uint8Array {
  const tag = (field << 3) | 2
  return Uint8Array.from(length < 0x80 ? [tag, length] : [tag, (length & 0x7f) | 0x80, length >>> 7])
}

/** A message of gRPC, not compressed. */
function frameOf(message: Uint8Array): Uint8Array {
  const header = Buffer.alloc(frameHeaderBytes)
  header.writeUInt32BE(message.length, 1)
  return Buffer.concat([header, message])
}
