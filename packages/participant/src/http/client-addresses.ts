// The headers that name a client reach the route, because it may count or store by the customer's address. No proxy has
// checked them, so no address in them may pass for that of an internal caller (rule H6).
import { BlockList, isIP } from 'node:net'

const notPublic = new BlockList()
for (const [network, bits] of [
  ['0.0.0.0', 8],
  ['10.0.0.0', 8],
  ['100.64.0.0', 10], // shared address space, which clusters and VPNs use
  ['127.0.0.0', 8],
  ['169.254.0.0', 16],
  ['172.16.0.0', 12],
  ['192.168.0.0', 16],
  ['198.18.0.0', 15],
  ['224.0.0.0', 3],
] as const)
  notPublic.addSubnet(network, bits)

const listsAddresses = /^(x-forwarded-for|(?:x-real|x-client|true-client|cf-connecting)-ip)\s*:(.*)$/is

/**
 * Replaces each address that is not public by that of the peer, and appends the peer to `X-Forwarded-For` as a proxy
 * does.
 */
export function withPublicAddresses(lines: readonly string[], peer: string): string[] {
  const checked = (text: string): string => (isPublic(text.trim()) ? text.trim() : peer)
  const lastForwardedFor = lines.findLastIndex((line) => /^x-forwarded-for\s*:/i.test(line))
  return lines.map((line, index) => {
    if (/^forwarded\s*:/i.test(line))
      return line.replaceAll(/(for|by)\s*=([^;,]*)/gi, (pair, name: string, value: string) =>
        isPublic(value.trim().replace(/^"(.*)"$/, '$1')) ? pair : `${name}=${peer}`,
      )
    const [, name, list] = listsAddresses.exec(line) ?? []
    if (list === undefined) return line
    const addresses = list.split(',').map(checked)
    if (index === lastForwardedFor) addresses.push(peer)
    return `${name}: ${addresses.join(', ')}`
  })
}

/** The text may have a port, and Node writes an IPv4 address in the form of IPv6 if its server takes both. */
function isPublic(text: string): boolean {
  const [, withoutPort = text] = /^\[(.*)\](?::\d+)?$/.exec(text) ?? /^([\d.]+):\d+$/.exec(text) ?? []
  const address = withoutPort.replace(/^::ffff:(?=\d+\.)/i, '')
  if (isIP(address) === 4) return !notPublic.check(address)
  return isIP(address) === 6 && /^[23][\da-f]{3}:[\da-f:]*$/i.test(address) // the global unicast range, 2000::/3
}
