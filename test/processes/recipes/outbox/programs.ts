// The parts of programs that the guides to deferred calls leave to the reader.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { expect } from 'vitest'
import { root } from '../../readme/program.ts'
import type { System } from '../harness/system.ts'

/** Creates `pool`. */
export const createPool = `
import { Pool } from 'pg'
import { outside, startService } from 'verdict'
const pool = new Pool({ connectionString: process.env.DATABASE_URL })
pool.on('error', (error) => console.error(error.message))
`

/** Passes the body of `POST /NAME` to `handlers[NAME]`. */
export const serveHandlers = `
import express from 'express'
express()
  .use(express.json())
  .post('/:name', async ({ params, body }, response) => {
    await handlers[params.name](body)
    response.status(201).end()
  })
  .use((error, _request, response, _next) => response.status(error.status ?? 500).json(error.answer ?? error.message))
  .listen(Number(process.env.PORT), 'localhost', () => console.log('listens'))
`

/** The quoted path of a module, as a folder of the repository resolves it. */
export function moduleOf(folder: string, specifier: string): string {
  return JSON.stringify(createRequire(join(root, folder, 'package.json')).resolve(specifier))
}

/** Waits until the databases have no calls left. Name a database that forwards calls before their receiver. */
export async function awaitCalls(system: System, ...databases: string[]): Promise<void> {
  for (const name of databases) {
    const calls = () =>
      system
        .database(name)
        .query(`select operation, state, tries, due from verdict.call where participant <> '(received)'`)
    await system.settle()
    await expect.poll(calls, { interval: 200, timeout: 120_000 }).toEqual([])
  }
  await system.settle()
}
