import { installedProgram } from '../../../infra/servers/programs.ts'
import { whyNoHosts } from '../../hosts/requirements.ts'
import { hasHelm } from '../files/chart.ts'

/**
 * Returns a message that explains why this machine cannot build and run the image, or undefined if it can. It may
 * download programs.
 */
export function whyNoImage(): string | undefined {
  const missing = ['buildah', 'debootstrap', 'micromamba'].filter((name) => installedProgram(name) === undefined)
  if (missing.length > 0) return `The test of the image needs these programs on PATH: ${missing.join(', ')}.`
  return hasHelm ? whyNoHosts() : 'The test of the image needs Helm.'
}
