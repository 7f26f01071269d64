import { packVerdict } from '../../processes/install/new-project.ts'

/** The variable with the path of the packed file to test. */
export const tarballVariable = 'VERDICT_TARBALL'

/** The global setup of these tests. It packs the checkout, unless the variable names another file. */
export function setup(): (() => void) | undefined {
  if (process.env[tarballVariable]) return undefined
  const packed = packVerdict()
  process.env[tarballVariable] = packed.tarball
  return packed[Symbol.dispose]
}
