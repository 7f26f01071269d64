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

/** The hidden fields of each form on a page that runs a command, by the name of that command. */
export function formsOf(html: string): Readonly<Record<string, Readonly<Record<string, string>>>> {
  const forms = Array.from(html.matchAll(/<form method="post">.*?<\/form>/gs), ([form]) => {
    const fields = form.matchAll(/<input type="hidden" name="(\w+)" value="([^"]*)">/g)
    return Object.fromEntries(Array.from(fields, ([, name = '', value = '']) => [name, value]))
  })
  return Object.fromEntries(forms.map((fields) => [fields['order'], fields]))
}
