import {
  type GroupId,
  type GroupName,
  groupId,
  groupName,
  type Incarnation,
  makeIncarnation,
  maxReplicas,
  ProtocolError,
} from '@verdict/protocol'
import { testGroupPrefix } from '@verdict/protocol/internal'
import type { ReplicaId } from '@verdict/raft'
import type { Random } from '@verdict/runtime'
import { z } from 'zod'
import { firstFormat, newestFormat } from './core/machine/format.ts'

/** The initial state of every replica of a group. `verdict group init` creates it once (rule R15). */
export interface Manifest {
  readonly version: 1
  readonly name: GroupName
  /** A random value, so that a group that is recreated with the same name counts as a different group. */
  readonly incarnation: Incarnation
  /** The initial replicas: an odd number from 1 to 7. */
  readonly replicas: readonly ReplicaId[]
  /** For how many epochs settled transactions are retained (rule R11). The default corresponds to one hour. */
  readonly keptEpochs: number
  /**
   * The format with which the group was created. The first leader upgrades the group to it. If absent, as in manifests
   * of release 0.1.0, it is the first format.
   */
  readonly format?: number
}

/** An hour of epochs of ten seconds. */
export const defaultKeptEpochs = 360

/** A budget is at most a third of the retention, so this is one epoch. */
const minKeptEpochs = 3

/** Epochs in ids have 32 bits: records must not be retained until these run out. */
const maxKeptEpochs = 2 ** 30

/** The manifest is invalid or has a newer version. The exit code is 2. */
export class ManifestError extends Error {
  override readonly name = 'ManifestError'
  readonly code = 'bad-manifest'
}

const replicaPattern = /^[a-z0-9-]{1,32}$/

/**
 * Makes the manifest of a new group, with the newest format: every replica reads the manifest, so none of an earlier
 * release can start.
 * @throws ManifestError when the names cannot be used.
 */
export function makeManifest(
  name: string,
  replicas: readonly string[],
  random: Random,
  keptEpochs: number = defaultKeptEpochs,
): Manifest {
  const drawn = makeIncarnation(random.bytes(8))
  // Participants skip some checks for the group of a test, and later tests roll back its branches.
  const incarnation = drawn.startsWith(testGroupPrefix) ? `a${drawn.slice(1)}` : drawn
  return checkManifest({ version: 1, name, incarnation, replicas: [...replicas], keptEpochs, format: newestFormat })
}

const manifestVersion = 1

const manifestSchema = z.strictObject({
  version: z.literal(manifestVersion),
  name: z.string(),
  incarnation: z.string().regex(/^[a-z2-7]{13}$/),
  replicas: z.array(z.string()),
  keptEpochs: z.int().default(defaultKeptEpochs),
  format: z.exactOptional(z.int().min(firstFormat)),
})

/** Reads a manifest's JSON text. @throws ManifestError */
export function parseManifest(text: string): Manifest {
  let value: unknown
  try {
    value = JSON.parse(text.replace(/^\uFEFF/, ''))
  } catch (cause) {
    throw new ManifestError(
      `The group's manifest is not JSON: ${String(cause)}. Restore the file that \`verdict group init\` wrote.`,
      { cause },
    )
  }
  refuseLaterVersion(value)
  return checkManifest(value)
}

/** Refuses a manifest of a later version, whose fields may have another meaning. */
function refuseLaterVersion(value: unknown): void {
  const version: unknown = typeof value === 'object' && value !== null && 'version' in value ? value.version : undefined
  if (typeof version !== 'number' || version <= manifestVersion) return
  throw new ManifestError(
    `The group's manifest is of version ${version}, but this program reads version ${manifestVersion}. Start the newer release here.`,
  )
}

function checkManifest(value: unknown): Manifest {
  const parsed = manifestSchema.safeParse(value)
  if (!parsed.success) {
    throw new ManifestError(
      `The group's manifest is not valid: ${z.prettifyError(parsed.error)}. Restore the file that \`verdict group init\` wrote.`,
    )
  }
  const { name, incarnation, replicas, keptEpochs, format } = parsed.data
  const bad = replicas.find((replica) => !replicaPattern.test(replica))
  if (bad !== undefined)
    throw new ManifestError(`${JSON.stringify(bad)} cannot be a replica's id: expected 1 to 32 of a-z, 0-9 and "-".`)
  if (new Set(replicas).size !== replicas.length)
    throw new ManifestError(`The group names a replica twice: ${replicas.join(', ')}. Give each its own id.`)
  if (replicas.length > maxReplicas || replicas.length % 2 === 0) {
    throw new ManifestError(
      `A group has 1, 3, 5 or 7 replicas, not ${replicas.length}. An even number needs one more replica without tolerating more failures.`,
    )
  }
  if (keptEpochs < minKeptEpochs || keptEpochs > maxKeptEpochs) {
    throw new ManifestError(
      `A group retains settled transactions for ${minKeptEpochs} to ${maxKeptEpochs} epochs of ten seconds, not ${keptEpochs}: a transaction may take a third of that time.`,
    )
  }
  return {
    version: 1,
    name: checkedGroupName(name),
    incarnation: incarnation as Incarnation,
    replicas: replicas as ReplicaId[],
    keptEpochs,
    ...(format === undefined ? {} : { format }),
  }
}

function checkedGroupName(name: string): GroupName {
  try {
    return groupName(name)
  } catch (cause) {
    if (cause instanceof ProtocolError) throw new ManifestError(cause.message, { cause })
    throw cause
  }
}

export function groupIdOf({ name, incarnation }: Manifest): GroupId {
  return groupId(name, incarnation)
}
