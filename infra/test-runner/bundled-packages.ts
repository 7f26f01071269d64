/**
 * Bundles the packages for the processes that tests start. Such a process loads some sixty files instead of seven
 * hundred, in half the processor time. Its program and most libraries are loaded as they are.
 */
import { copyFileSync, globSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type RolldownOutput, rolldown } from 'rolldown'
import { bundledPackages, Guard } from '../servers/process.ts'

const root = join(import.meta.dirname, '..', '..')
const condition = '@verdict/source'
/** Libraries that programs import as well: they get them from the bundle, too. */
const libraries = ['zod', '@opentelemetry/api']
/** Only libraries of many files are bundled. */
const others = /node_modules\/(?!\.pnpm\/|zod\/|@opentelemetry\/)/
/**
 * Imported by their names, for tests that put themselves in their place: `crash-points.ts`. The bundle imports other
 * libraries by their paths.
 */
const replaceable = ['lmdb', '@nats-io/transport-node']

/** Before the first test of a part, for vitest. */
export default async function setup(): Promise<void> {
  if (process.env[bundledPackages] !== undefined) return // another part has made it
  const parent = join(import.meta.dirname, '..', 'dist')
  mkdirSync(parent, { recursive: true })
  const folder = mkdtempSync(join(parent, 'packages-'))
  new Guard('KILL', folder) // removes it when this process ends
  const bundle = await rolldown({
    cwd: root,
    input: [...exportedSources(), ...libraries],
    external: [...replaceable, others],
    platform: 'node',
    resolve: { conditionNames: [condition, 'import', 'node', 'default'] },
  })
  const { output } = await bundle.write({ dir: folder, format: 'esm' })
  // The pages of `verdict console` have files beside the code.
  for (const file of globSync('packages/cli/src/console/*.{css,js}', { cwd: root }))
    copyFileSync(join(root, file), join(folder, basename(file)))
  const addresses = [...addressesOf(output, folder), ...(await bundleCommonJs(join(folder, 'libraries')))]
  const list = join(folder, 'addresses.json')
  writeFileSync(list, JSON.stringify(addresses))
  process.env[bundledPackages] = `${import.meta.resolve('./use-bundle.ts')}?${encodeURI(list)}`
}

/** The URL of each entry of a bundle, with the URL of the file that replaces it. */
function addressesOf(output: RolldownOutput['output'], folder: string): string[][] {
  return output.flatMap((file) =>
    file.type === 'chunk' && file.isEntry && file.facadeModuleId !== null
      ? [[pathToFileURL(file.facadeModuleId).href, pathToFileURL(join(folder, file.fileName)).href]]
      : [],
  )
}

/**
 * Bundles the NATS client and pino, which almost every process loads from seventy CommonJS files. A bundle of such a
 * library has only a default export, so each library gets an entry that lists its names.
 */
async function bundleCommonJs(folder: string): Promise<string[][]> {
  const resolve = (name: string, from: string): string => createRequire(from).resolve(name)
  const nats = resolve('@nats-io/transport-node', join(root, 'packages/runtime/package.json'))
  const files = {
    nats,
    // JetStream imports these two, and must get the same classes as the client.
    'nats-core': resolve('@nats-io/nats-core', nats),
    'nats-internal': resolve('@nats-io/nats-core/internal', nats),
    pino: resolve('pino', join(root, 'packages/telemetry/package.json')),
  }
  const bundle = await rolldown({ cwd: root, input: files, platform: 'node' })
  await bundle.write({ dir: folder, format: 'esm' })
  return Object.entries(files).map(([name, file]) => {
    const names = Object.keys(createRequire(file)(file)).filter((key) => key !== 'default')
    const entry = join(folder, `${name}-names.js`)
    writeFileSync(
      entry,
      `import library from './${name}.js'
      export const { ${names.join(', ')} } = library
      export { library as default, library as 'module.exports' }`,
    )
    return [pathToFileURL(file).href, pathToFileURL(entry).href]
  })
}

/** The sources that packages export. */
function exportedSources(): string[] {
  const manifests = globSync(['package.json', 'packages/*/package.json'], { cwd: root })
  const sources = manifests.flatMap((manifest) => {
    const { exports = {} } = JSON.parse(readFileSync(join(root, manifest), 'utf8')) as {
      readonly exports?: Readonly<Record<string, string | { readonly [condition]: string }>>
    }
    return Object.values(exports)
      .map((target) => join(root, dirname(manifest), typeof target === 'string' ? target : target[condition]))
      .filter((file) => file.endsWith('.ts'))
  })
  return [...new Set(sources)]
}
