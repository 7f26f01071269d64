import { isatty } from 'node:tty'

/**
 * Whether a developer seems to be waiting for the shutdown that this signal began. Many deployments do not set
 * `NODE_ENV`, so its absence alone does not count.
 */
export function isInDevelopment(signal: NodeJS.Signals): boolean {
  const { NODE_ENV } = process.env
  if (NODE_ENV === 'production') return false
  return NODE_ENV === 'development' || signal === 'SIGINT' || isatty(1) || isWatched()
}

/** File watchers restart a process with SIGTERM, as orchestrators do. */
function isWatched(): boolean {
  const { WATCH_REPORT_DEPENDENCIES: ofNodeWatch, npm_lifecycle_script: script = '' } = process.env
  return ofNodeWatch !== undefined || /(^|\s)(--watch|watch|dev|nodemon|ts-node-dev)(\s|$)/.test(script)
}
