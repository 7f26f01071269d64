// Recognizes the request for an OAuth token with client credentials (RFC 6749, section 4.4), which changes nothing that
// an abort must undo. Other grants do, because they use up a code or a refresh token.

/** The largest request that is examined. It has room for a signed assertion with a chain of certificates. */
export const maxTokenRequestBytes: number = 32 * 1024

/** The path is checked too, because a request that registers an OAuth client may also name the grant. */
export function isTokenEndpoint(method: string, { pathname }: URL): boolean {
  return method === 'POST' && /token[^/]*\/?$/i.test(pathname)
}

/** The standard requires a form, but some providers document JSON. */
export function hasClientCredentialsGrant(body: string): boolean {
  try {
    return JSON.parse(body)?.grant_type === 'client_credentials'
  } catch {
    return new URLSearchParams(body).getAll('grant_type').join() === 'client_credentials'
  }
}
