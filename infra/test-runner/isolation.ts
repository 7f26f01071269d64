import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const root = join(import.meta.dirname, '..', '..')
/**
 * Matches the code of a test or its helpers that starts processes or servers, mocks a module, starts the global
 * OpenTelemetry SDK, or changes the global HTTP clients. Such a test needs a separate process.
 */
const processes = /vi\.mock\(|startNodeSdk\(|joinHttp\(|startService[(<]|VerdictModule\.|from 'node:child_process'/

/** Whether a test mocks a module, loads it twice or has decorators, so that Vite must transform its sources. */
export function needsTransform(file: string): boolean {
  return /vi\.(mock|resetModules)\(|^@\w+\(/m.test(readFileSync(join(root, file), 'utf8'))
}

const known = new Map<string, boolean>()

/** Whether a test file cannot share its process with other files, because of its own code or that of its helpers. */
export function needsOwnProcess(file: string): boolean {
  const before = known.get(file)
  if (before !== undefined || !existsSync(join(root, file))) return before ?? false
  known.set(file, false) // until it is known, for helpers that import each other
  const text = readFileSync(join(root, file), 'utf8')
  const helpers = [...text.matchAll(/from '(\.[^']+)'/g)]
    .map(([, path = '']) => join(dirname(file), path))
    .filter((path) => !path.includes('/src/'))
  const found = processes.test(text) || helpers.some(needsOwnProcess)
  known.set(file, found)
  return found
}
