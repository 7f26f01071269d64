import { fileURLToPath } from 'node:url'
import { currentTrail, stackOf, type Trail } from './trails.ts'

/** The code that has caused something. */
export interface CallSite {
  /** The nearest lines of the application, or '' if there are none. */
  readonly lines: string
  /** The packages between the event and those lines, the innermost first. */
  readonly packages: readonly string[]
  /** The function of a package that the application has called. */
  readonly method: string
  /** When those lines ran. */
  readonly time: number
}

/** The first line is often in a function that wraps the client, so its callers follow. */
const maxLines = 3
/** Code that is generated at run time may have new positions forever. */
const maxPositions = 10_000
const positions = new Map<string, string>()

const [ownPosition = ''] = stackOf(currentTrail()).slice(0, 1).map(positionOf)
/** The folder of Verdict, which is not in node_modules if it is linked or runs from its sources. */
const ownFolder = /^(.*)(?:packages\/context\/src\/escapes\/|dist\/chunks\/install-checks)/.exec(ownPosition)?.[1]

/** False in a bundle without source maps, where all frames look like those of the application. */
export const knowsPackages: boolean = packageAt(ownPosition) !== undefined

/** Follows a trail back to the application. */
export function callSiteOf(trail: Trail): CallSite {
  const lines: string[] = []
  const packages: string[] = []
  let method = ''
  let time = trail.time
  for (let at: Trail | undefined = trail; at !== undefined && lines.length === 0; at = at.before)
    for (const frame of stackOf(at)) {
      time = at.time
      // The functions that await this one are the last resort, because they may be far from the call.
      const position = frame.isAsync() && (at.before || lines.length > 0) ? '' : positionOf(frame)
      const name = packageAt(position)
      if (position === '' || (name === 'verdict' && /\/escapes\/|\/install-checks/.test(position))) continue
      if (name === undefined) lines.push(position.replace(`${process.cwd().replaceAll('\\', '/')}/`, ''))
      else if (lines.length > 0) break
      else {
        packages.push(name)
        method = frame.getFunctionName() ?? frame.getMethodName() ?? ''
      }
    }
  return { lines: lines.slice(0, knowsPackages ? maxLines : undefined).join(', called from '), packages, method, time }
}

/** Whether a package has run the code of this trail after the given time. */
export function wasRunBy(name: string, trail: Trail | undefined, since: number): boolean {
  if (trail === undefined || trail.time < since) return false
  return stackOf(trail).some((frame) => packageAt(positionOf(frame)) === name) || wasRunBy(name, trail.before, since)
}

function packageAt(position: string): string | undefined {
  const inOwnFolder = ownFolder !== undefined && position.startsWith(ownFolder) ? position.slice(ownFolder.length) : ''
  if (/^(?:dist|packages\/\w+\/src)\//.test(inOwnFolder)) return 'verdict'
  return /^.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(position)?.[1]
}

/** Returns `file:line:column`, or '' for a frame of Node. The process's formatter applies its source maps. */
function positionOf(frame: NodeJS.CallSite): string {
  const file = frame.getScriptNameOrSourceURL()
  if (!file || file.startsWith('node:')) return ''
  const raw = `${file}:${frame.getLineNumber()}:${frame.getColumnNumber()}`
  const known = positions.get(raw)
  if (known !== undefined) return known
  const text = file.includes('node_modules') ? '' : String(Error.prepareStackTrace?.(new Error('position'), [frame]))
  const mapped = /^ +at (?:async )?(?:.*? \()?(.+:\d+:\d+)\)?$/m.exec(text)?.[1] ?? raw
  const position = mapped.replace(/^file:.*(?=:\d+:)/, (url) => fileURLToPath(url)).replaceAll('\\', '/')
  if (positions.size < maxPositions) positions.set(raw, position)
  return position
}
