import { createServer } from 'node:http'
import { connect } from 'verdict'

const verdict = await connect({ owner: 'render' })
createServer().listen(0, '127.0.0.1') // what the process lives for: a registration alone keeps none alive
await verdict.service<string>('render').register('here')
console.log('registered')
