import { createRequire } from 'node:module'
import { join } from 'node:path'

/**
 * The exports of all loaded copies of a CommonJS module. The service or its library may have another copy of a package than Verdict. A bundled copy is not
 * found.
 *
 * @param file the path of the module below `node_modules`, as in `pg/lib/client.js`
 */
export function loadedModules<Exports>(file: string): readonly Exports[] {
  const { cache } = createRequire(join(process.cwd(), 'any'))
  const ending = join('/', file)
  return Object.entries(cache).flatMap(([path, loaded]) => (path.endsWith(ending) ? [loaded?.exports as Exports] : []))
}
