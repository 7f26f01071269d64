import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { checkFiles } from '../../../infra/examples/check-files.ts'
import { root } from './program.ts'

/** Returns the type errors in the matching files of a NestJS project, under the compiler options of this repository. */
export function typeErrorsIn(folder: string, include: readonly string[]): Promise<readonly string[]> {
  const compilerOptions = { emitDecoratorMetadata: true, erasableSyntaxOnly: false, incremental: false }
  const settings = join(folder, 'types.json')
  writeFileSync(settings, JSON.stringify({ extends: join(root, 'tsconfig.json'), compilerOptions, include }))
  return checkFiles(settings)
}
