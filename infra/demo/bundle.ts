import { bundledPackages } from '../servers/process.ts'
import type { ShopOptions } from '../shop/shop.ts'

/**
 * Bundles Verdict for the later imports of this process, and returns the option with which a shop loads that bundle.
 * Otherwise every process would load hundreds of TypeScript files, which an installed Verdict never does.
 */
export async function useBundle(): Promise<Pick<ShopOptions, 'preload'>> {
  // In a test, all processes have the bundle already. The bundler's patterns do not match the paths of Windows.
  if (process.env[bundledPackages] !== undefined || process.platform === 'win32') return {}
  const { default: bundle } = await import('../test-runner/bundled-packages.ts')
  await bundle()
  const preload = String(process.env[bundledPackages])
  await import(preload)
  return { preload }
}
