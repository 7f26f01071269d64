// What operators do on purpose.
import { writeFileSync } from 'node:fs'
import { comesTrue } from '../../../infra/servers/until.ts'
import { restartEachServer } from '../procedures.ts'
import { currentRelease } from '../release.ts'
import type { Scenarios } from '../scenario.ts'
import type { Site } from '../site.ts'

const scripts = 5

async function rotateSecret(site: Site): Promise<void> {
  const old = site.cluster.secret
  const { output: next } = await site.verdict(['secret', '--rotate'])
  site.cluster.secret = `${old},${next}`
  await restartEachServer(site)
  await site.makeTokens()
  await Promise.all(site.instances.map((instance) => instance.restart()))
  for (const secret of [`${next},${old}`, next]) {
    site.cluster.secret = secret
    await restartEachServer(site)
  }
}

async function revokeToken(site: Site): Promise<void> {
  const { output: token } = await site.verdict(['token', 'leaver', '--role', 'operator'])
  const works = async (): Promise<boolean> =>
    (await site.verdict(['status'], { VERDICT_NATS_URL: token })).exitCode === 0
  if (!(await works())) throw new Error('The token does not work before it is revoked.')
  writeFileSync(site.revokedFile, `leaver ${new Date().toISOString()}\n`)
  if (!(await comesTrue(async () => !(await works())))) throw new Error('The revoked token still works.')
  await site.b.restart() // it must find servers that have reloaded their configuration
}

/**
 * Runs short scripts while a follower is silent. An attempt to connect to that server must not keep a script from
 * ending.
 */
async function runScripts(site: Site): Promise<void> {
  site.network.cut(site.desk, site.b)
  for (let count = 0; count < scripts; count += 1)
    await site.desk.output(currentRelease.program('script'), { VERDICT_NATS_URL: site.token('orders') })
}

export const operationScenarios: Scenarios = {
  calm: { layout: { hasDefaultFoundingWait: true }, failsNoOrder: true, replacesNoConnection: true, begin() {} },
  'rolling-restart': { failsNoOrder: true, begin: restartEachServer },
  // Each service has one instance, so orders fail while it restarts with its new token.
  'rotated-secret': { mayPause: 30_000, begin: rotateSecret },
  'revoked-token': { changesSite: true, begin: revokeToken },
  'short-scripts': { begin: runScripts },
}
