/**
 * Checks the version of an optional peer when code that needs it is loaded.
 *
 * package.json names the peers only in `peerDependenciesMeta`, which pnpm and Yarn take for optional peers of any
 * version, and npm ignores. With an entry in `peerDependencies`, npm refuses to install Verdict beside a version
 * outside the range. Even with the range `*`, it resolves the newest version of a peer that is not installed, and fails
 * if that version conflicts with the service's packages.
 */

/** The versions of a peer that Verdict works with. */
interface Supported {
  /** What needs the peer. */
  readonly user: string
  /** The oldest version. */
  readonly from: string
  /** The first version that is too new. */
  readonly below: string
}

const nest: Supported = { user: 'verdict/nestjs', from: '10.4.0', below: '13.0.0' }

/** The supported versions of each optional peer. */
export const optionalPeers: Readonly<Record<string, Supported>> = {
  pg: { user: 'verdict/postgres', from: '8.11.0', below: '9.0.0' },
  mysql2: { user: 'verdict/mysql', from: '3.11.0', below: '4.0.0' },
  undici: { user: 'verdict/http', from: '6.19.0', below: '9.0.0' },
  '@nestjs/common': nest,
  '@nestjs/core': nest,
  rxjs: { user: 'verdict/nestjs', from: '7.2.0', below: '8.0.0' },
  '@opentelemetry/sdk-node': { user: 'startTelemetry', from: '0.301.0', below: '1.0.0' },
  '@opentelemetry/resources': { user: 'startTelemetry', from: '3.1.0', below: '4.0.0' },
  '@opentelemetry/instrumentation-runtime-node': { user: 'startTelemetry', from: '0.37.0', below: '1.0.0' },
}

/**
 * Checks the installed versions of these peers in the order of the table, which has the main package of each group
 * first.
 */
export function checkPeers(names: readonly string[]): void {
  for (const name of Object.keys(optionalPeers)) if (names.includes(name)) checkPeer(name, installedVersion(name))
}

/**
 * Checks the version of a peer. A peer whose version cannot be found passes, as in a service that is bundled into one
 * file.
 * @throws Error with the code `VERDICT_UNSUPPORTED_VERSION`
 */
export function checkPeer(name: string, found: string | undefined): void {
  const supported = optionalPeers[name]
  if (supported === undefined || found === undefined) return
  const { user, from, below } = supported
  if (!isBefore(found, from) && isBefore(found, below)) return
  const range = `>=${from} <${below}`
  const message = `${user} supports ${name} ${range}, but version ${found} is installed. Install a supported version: npm install "${name}@${range}"`
  throw Object.assign(new Error(message), { code: 'VERDICT_UNSUPPORTED_VERSION' })
}

/** Compares two versions. A prerelease counts as its release. */
function isBefore(version: string, other: string): boolean {
  const others = numbersOf(other)
  const differences = numbersOf(version).map((number, at) => number - (others[at] ?? 0))
  return (differences.find((difference) => difference !== 0) ?? 0) < 0
}

function numbersOf(version: string): number[] {
  return version.split('.', 3).map((part) => Number.parseInt(part, 10))
}

/** Finds the manifest above the main file of a package, because many packages do not export their package.json. */
function installedVersion(name: string): string | undefined {
  try {
    // Not imported, so that a service's bundler does not try to follow these paths.
    const { createRequire } = process.getBuiltinModule('node:module')
    const { existsSync, readFileSync } = process.getBuiltinModule('node:fs')
    const path = process.getBuiltinModule('node:path')
    const main = createRequire(import.meta.filename).resolve(name)
    for (let folder = path.dirname(main); folder !== path.dirname(folder); folder = path.dirname(folder)) {
      const file = path.join(folder, 'package.json')
      if (!existsSync(file)) continue
      const manifest = JSON.parse(readFileSync(file, 'utf8')) as { readonly name?: string; readonly version?: string }
      if (manifest.name === name) return manifest.version
    }
  } catch {
    // If the package is missing, loading it reports that.
  }
  return undefined
}
