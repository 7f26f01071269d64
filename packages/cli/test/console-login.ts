/** What a browser has after it has opened a link of the console. */
export interface ConsoleLogin {
  /** The value of the `Cookie` header. */
  readonly cookie: string
  /** Returns the address of a page, such as `/checks`, below the console's secret path. */
  readonly urlOf: (path: string) => URL
}

/** Uses the one-time link of a console. */
export async function logIn(link: string): Promise<ConsoleLogin> {
  const { headers } = await fetch(link)
  const [cookie = ''] = headers.get('set-cookie')?.split(';') ?? []
  const home = new URL(headers.get('refresh')?.replace('0; url=', '') ?? '', link)
  return { cookie, urlOf: (path) => new URL(path.replace(/^\//, './'), home) }
}
