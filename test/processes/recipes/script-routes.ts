// Turns scripts and fragments of the manual into routes, so that one process can run them many times.

/** The start of a program that has a `pool` for its PostgreSQL database. */
export const withPool: string = `
  import { Pool } from 'pg'
  import { postgres } from 'verdict/postgres'
  import { refuse, startService } from 'verdict'
  const pool = new Pool({ connectionString: process.env.DATABASE_URL }).on('error', () => {})
`

/** Splits a script after the line that starts its service. */
export function splitScript(script: string): { readonly start: string; readonly work: string } {
  const [, start, work] = /^([\s\S]*await startService.*\n)([\s\S]*)$/.exec(script) ?? []
  if (start === undefined || work === undefined) throw new Error(`This script starts no service:\n${script}`)
  return { start, work }
}

/** Appends the round to these string literals, so that `'mug'` becomes `'mug-7'`. */
export function perRound(code: string, ...literals: string[]): string {
  return literals.reduce((text, literal) => text.replaceAll(`'${literal}'`, `('${literal}-' + round)`), code)
}

/** The text of a server with a route for each script. A route replies with what its script returns, or else prints. */
export function serveScripts(scripts: Readonly<Record<string, string>>): string {
  const routes = Object.entries(scripts).map(
    ([name, code]) => `app.post('/${name}', async ({ body }, response) => {
      const { round, customer } = body
      const lines = []
      const console = { log: (line) => lines.push(line) }
      response.json((await (async () => { ${code}\n })()) ?? lines)
    })`,
  )
  return `
    import express from 'express'
    const app = express().use(express.json())
    ${routes.join('\n')}
    app.use((error, _request, response, _next) => {
      response.status(error.status ?? 500).json({ code: error.reason?.code ?? error.code, message: error.message })
    })
    app.listen(Number(process.env.PORT), 'localhost', () => console.log('listens'))
  `
}
