import { createServer, type Http2Server, type Http2ServerRequest, type Http2ServerResponse } from 'node:http2'
import { createRequire } from 'node:module'
import type { OrderSaga, RunStep } from './order-saga.ts'

interface Context {
  readonly run: RunStep
  readonly rand: { uuidv4(): string }
}

/** What is used of the SDK. Its own types are missing until it is installed. */
interface Sdk {
  readonly TerminalError: new (message: string) => Error
  service(definition: { name: string; handlers: Record<string, (context: Context, input: string) => unknown> }): object
  createEndpointHandler(options: {
    services: readonly object[]
  }): (request: Http2ServerRequest, response: Http2ServerResponse) => void
}

/** Returns the server that Restate calls for each order. HTTP/2 lets a saga run on without being replayed. */
export function createRestateOrders(saga: OrderSaga): Http2Server {
  const sdk: Sdk = createRequire(import.meta.url)('@restatedev/restate-sdk') // from NODE_PATH
  const place = async (context: Context, sku: string): Promise<void> => {
    const step: RunStep = (name, run) => context.run(name, run)
    if (!(await saga(step, context.rand.uuidv4(), sku))) throw new sdk.TerminalError(`The item ${sku} is sold out.`)
  }
  return createServer(sdk.createEndpointHandler({ services: [sdk.service({ name: 'orders', handlers: { place } })] }))
}
