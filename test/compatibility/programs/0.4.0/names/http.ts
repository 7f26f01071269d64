export type { JoinHttpOptions } from 'verdict/http'
export { joinAgent, joinDispatcher, joinHttp } from 'verdict/http'
