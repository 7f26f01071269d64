import { envText } from './env-text.ts'

/**
 * Returns the origins in `VERDICT_ALLOW`, with which an operator allows a tool that the deployment adds, such as a
 * tracer.
 * @throws TypeError, which does not show the entry, because the URL of such a tool may contain its key
 */
export function allowedByOperator(environment: NodeJS.ProcessEnv): readonly string[] {
  const entries = envText(environment['VERDICT_ALLOW'] ?? '').split(/[\s,;]+/)
  return entries.filter(Boolean).map((entry, index) => {
    const url = URL.parse(envText(entry))
    if ((url?.protocol === 'http:' || url?.protocol === 'https:') && !url.hostname.includes('*')) return url.origin
    throw new TypeError(
      `Entry ${index + 1} of VERDICT_ALLOW is not an http: or https: URL without wildcards. Separate origins with commas, as in https://logs.example.com,http://localhost:8126.`,
    )
  })
}
