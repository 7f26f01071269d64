// A mail server for trying the example. It prints what it receives, and delivers nothing.
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { SMTPServer } from 'smtp-server'

/** Starts a server that rejects the first attempt with a temporary error, and accepts all later attempts. */
export async function startMailServer() {
  const accepted = Promise.withResolvers<void>()
  let attempts = 0
  const server = new SMTPServer({
    authOptional: true,
    disabledCommands: ['STARTTLS'],
    onData(stream, _session, reply) {
      text(stream).then((mail) => {
        const header = (name: string) => new RegExp(`^${name}:\\s+(.*)$`, 'im').exec(mail)?.[1]
        attempts += 1
        const result = attempts === 1 ? 'rejected' : 'accepted'
        console.log(`  mail server: ${result} "${header('Subject')}" for ${header('To')}, id ${header('Message-ID')}`)
        if (attempts === 1) return reply(Object.assign(new Error('Try again later'), { responseCode: 451 }))
        reply()
        accepted.resolve()
      }, reply)
    },
  })
  const listener = server.listen(0, '127.0.0.1')
  await once(listener, 'listening')
  return {
    url: `smtp://127.0.0.1:${(listener.address() as AddressInfo).port}`,
    accepted: accepted.promise,
    stop: () => new Promise<void>((resolve) => server.close(resolve)),
  }
}
