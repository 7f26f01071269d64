// A preload that keeps a process from connecting to anything but the loopback ports in ALLOWED_PORTS. It prints each
// other attempt, and then fails it.
const dgram = require('node:dgram')
const dns = require('node:dns')
const { writeSync } = require('node:fs')
const { Socket } = require('node:net')

const allowedPorts = process.env.ALLOWED_PORTS.split(',')
const loopback = '127.0.0.1'

function refusal(target) {
  const message = `Forbidden connection: ${target}`
  writeSync(process.stderr.fd, `${message}\n`)
  return new Error(message)
}

const connect = Reflect.get(Socket.prototype, 'connect')
Socket.prototype.connect = function (...args) {
  // `net.connect` passes its arguments as one array.
  const [first, second] = args.flat()
  const { host, port, path } = typeof first === 'object' ? first : { port: first, host: second }
  if (!path && host === loopback && allowedPorts.includes(String(port))) return connect.apply(this, args)
  const error = refusal(path ?? `${host}:${port}`)
  process.nextTick(() => this.destroy(error))
  return this
}

for (const method of ['connect', 'send'])
  dgram.Socket.prototype[method] = () => {
    throw refusal('UDP')
  }

for (const resolver of [dns, dns.promises]) {
  const { lookup } = resolver
  resolver.lookup = (name, ...others) => {
    if (name !== loopback) throw refusal(`DNS lookup of ${name}`)
    return lookup(name, ...others)
  }
}
