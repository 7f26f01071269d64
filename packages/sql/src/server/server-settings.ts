/** A setting or a right that keeps a server from being used, and how to change it. */
export interface Fault {
  readonly what: string
  readonly cure: string
}

/** The text of an error. */
export function describeFault({ what, cure }: Fault): string {
  return `${what} ${cure}`
}
