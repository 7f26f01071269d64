import { CommandError } from '@verdict/admin'
import { type Manifest, parseManifest } from '@verdict/coordinator'
import { messageOf } from '@verdict/protocol/internal'
import { readText } from '@verdict/runtime'

/** Name of the manifest's file inside a group's folder. */
export const manifestFile = 'manifest.json'

/**
 * Reads the manifest at a path that the user gave.
 * @throws CommandError, ManifestError
 */
export function readManifest(file: string): Manifest {
  return parseManifest(textOf(file))
}

function textOf(file: string): string {
  try {
    return readText(file)
  } catch (cause) {
    const why = messageOf(cause)
    throw new CommandError(
      'usage',
      `The manifest ${file} cannot be read: ${why}. Pass the manifest.json that \`verdict group init\` wrote.`,
      { cause },
    )
  }
}
