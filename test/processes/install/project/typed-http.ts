import { Agent } from 'node:https'
import { type Dispatcher, Agent as UndiciAgent } from 'undici'
import { joinAgent, joinDispatcher, joinHttp } from 'verdict/http'

export const agent: Agent = joinAgent(new Agent({ keepAlive: true }))
export const dispatcher: Dispatcher = joinDispatcher(new UndiciAgent())

export function join(): void {
  joinHttp({ stock: process.env['STOCK_URL'] })
  // @ts-expect-error a port is not a URL
  joinHttp({ stock: 3000 })
}
