import { maxSteps } from '../../packages/client/src/core/log-operations.ts'
import {
  maxClaimsOfKey,
  maxSessions,
  maxSessionsOfOwner,
  maxValueBytes,
} from '../../packages/coordinator/src/core/machine/coordination/claims.ts'
import { maxSettings, maxSettingsBytes } from '../../packages/coordinator/src/core/machine/coordination/settings.ts'
import {
  maxClaimsOfSession,
  maxKeyNameLength,
  maxPlaceBytes,
  maxSettingBytes,
  maxStepsBytes,
} from '../../packages/protocol/src/model/limits.ts'
import type { Context } from './context.ts'
import { summary, table } from './markdown.ts'

/** Limits of locks, elections, instance lists and settings, by the modules that declare them. */
const limits: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  'packages/protocol/src/model/limits.ts': {
    maxKeyNameLength,
    maxSettingBytes,
    maxStepsBytes,
    maxPlaceBytes,
    maxClaimsOfSession,
  },
  'packages/coordinator/src/core/machine/coordination/claims.ts': {
    maxClaimsOfKey,
    maxValueBytes,
    maxSessions,
    maxSessionsOfOwner,
  },
  'packages/coordinator/src/core/machine/coordination/settings.ts': { maxSettings, maxSettingsBytes },
  'packages/client/src/core/log-operations.ts': { maxSteps },
}

/** Each limit, as the first sentence of its doc comment describes it. */
export function writeLimits(_: readonly string[], { page, declarations }: Context): string {
  const rows = Object.entries(limits).flatMap(([path, values]) => {
    const docs = new Map(declarations.exportsOf(path).map(({ name, doc }) => [name, doc]))
    return Object.entries(values).map(([name, value]) => [
      summary(docs.get(name) ?? '', page),
      name.endsWith('Bytes') ? inBytes(value) : value.toLocaleString('en'),
    ])
  })
  return table(['limit', 'maximum'], rows)
}

function inBytes(value: number): string {
  const kibibytes = value / 1024
  return kibibytes < 1024 ? `${kibibytes} KiB` : `${kibibytes / 1024} MiB`
}
