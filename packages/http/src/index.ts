export { type BoundHttp, bindHttp } from './bind-http.ts'
export { type JoinHttpOptions, joinHttp } from './join-http.ts'
export { joinAgent } from './node-http.ts'
export { joinDispatcher } from './undici.ts'
