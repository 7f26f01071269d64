// Chains of three steps that survive a crash: deferred calls of Verdict, or a workflow of DBOS. Each step writes a row.
// With a called service, it also sends a request that writes a row there.
import { once } from 'node:events'
import express from 'express'
import { countRows, database, isMysql, readNumber, statements } from './database.ts'
import { expectCount, repeat, serve, settings } from './harness.ts'

/** Runs the chain whose first step has this id, and resolves when its end is stored. */
type RunChain = (firstId: number) => Promise<void>

const { name, databaseUrl, called, caller, isPeer } = settings
const stepsPerChain = 3
let steps = 0

/** DBOS repeats a step after a crash, so its write must be idempotent. */
const insertRow = isPeer ? 'insert into line (id, n) values ($1, $1) on conflict do nothing' : statements.insertLine

/** Each step's row must be there exactly once. */
async function countSteps(): Promise<number> {
  const [rows, distinct] = [await countRows('line'), await readNumber('select count(distinct n) as n from line')]
  return rows === distinct ? rows : Number.NaN
}

const app = express()
app.post('/steps/:id', async (request, response) => {
  await database.query(insertRow, [Number(request.params.id)])
  response.end()
})
app.get('/steps/count', async (_request, response) => void response.json(await countSteps()))

async function runStep(id: number): Promise<void> {
  await database.query(insertRow, [id])
  if (called === undefined) return
  const { ok, status } = await fetch(`${called.url}/steps/${id}`, { method: 'POST' })
  if (!ok) throw new Error(`The step ${id} got the status ${status}.`)
}

async function startVerdict(): Promise<RunChain> {
  const { afterCommit, startService } = await import('verdict')
  const endings = new Map<number, () => void>()
  const verdict = await startService({
    name,
    database: database.pool,
    callers: caller ? [caller] : [],
    ...(called && { calls: { [called.name]: called.url } }),
    ...(caller && { http: app, routes: ['POST /steps/:id'] }),
    operations: {
      async first(id: number, { after }): Promise<void> {
        await runStep(id)
        after<typeof verdict>(name).second(id)
      },
      async second(id: number, { after }): Promise<void> {
        await runStep(id + 1)
        after<typeof verdict>(name).third(id)
      },
      async third(id: number): Promise<void> {
        await runStep(id + 2)
        afterCommit(() => endings.get(id)?.())
      },
    },
  })
  return async (id) => {
    const { promise, resolve } = Promise.withResolvers<void>()
    endings.set(id, resolve)
    await verdict.transaction((tx) => tx.after<typeof verdict>(name).first(id))
    await promise
    endings.delete(id)
  }
}

async function startDbos(): Promise<RunChain> {
  const { DBOS } = await import('@dbos-inc/dbos-sdk')
  DBOS.setConfig({ name, systemDatabaseUrl: databaseUrl, runAdminServer: false, logLevel: 'error' })
  const runChain = async (id: number): Promise<void> => {
    for (let step = 0; step < stepsPerChain; step += 1)
      await DBOS.runStep(() => runStep(id + step), { name: `step${step}`, retriesAllowed: true })
  }
  const workflow = DBOS.registerWorkflow(runChain, { name: 'chain' })
  await DBOS.launch()
  return workflow
}

// The service that DBOS calls is a plain Express app.
const runChain = isPeer ? !caller && (await startDbos()) : await startVerdict()

async function startChain(): Promise<void> {
  if (!runChain) throw new Error('The called service runs no chains.')
  steps += stepsPerChain
  await runChain(steps - stepsPerChain + 1)
}

async function audit(): Promise<void> {
  await expectCount('steps', steps, countSteps)
  if (!isPeer) await expectCount('stored calls', 0, () => countRows(isMysql ? 'verdict_call' : 'verdict.call'))
  if (called === undefined) return
  const countCalledSteps = async (): Promise<number> => Number(await (await fetch(`${called.url}/steps/count`)).text())
  await expectCount('steps in the called service', steps, countCalledSteps)
}

const server = app.listen(0, '127.0.0.1')
await once(server, 'listening')
await serve({ chain: { run: (load) => repeat(load, startChain), audit } }, { address: server.address() })
