export type { BoundHttp, JoinHttpOptions } from 'verdict/http'
export { bindHttp, joinAgent, joinDispatcher, joinHttp } from 'verdict/http'
