import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join } from 'node:path'

/**
 * The exports of all loaded copies of a CommonJS module. The service or its library may have another copy of a package
 * than Verdict, also under an alias. A bundled copy is not found.
 *
 * @param file the path of the module below `node_modules`, as in `pg/lib/client.js`. The package must not have a scope.
 */
export function loadedModules<Exports>(file: string): readonly Exports[] {
  const { cache } = createRequire(join(process.cwd(), 'any'))
  const [name, ...inner] = file.split('/')
  const ending = join('/', ...inner)
  return Object.entries(cache).flatMap(([path, loaded]) => {
    if (!path.endsWith(ending)) return []
    const folder = path.slice(0, -ending.length)
    return basename(folder) === name || packageNameOf(folder) === name ? [loaded?.exports as Exports] : []
  })
}

const packageNames = new Map<string, unknown>()

/** npm and Yarn name the folder of a package after its alias, so only its package.json has the real name. */
function packageNameOf(folder: string): unknown {
  if (!/^(?:node_modules$|@)/.test(basename(dirname(folder)))) return undefined
  return packageNames.getOrInsertComputed(folder, readPackageName)
}

function readPackageName(folder: string): unknown {
  try {
    return (JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as { readonly name?: unknown }).name
  } catch {
    return undefined // not a package
  }
}
