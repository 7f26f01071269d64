// Starts Verdict on each library, after renaming members in its source, and prints the errors. Arguments: a URL, and
// [path, member][] as JSON.
import { createRequire, registerHooks } from 'node:module'

const [url = '', changes = '[]'] = process.argv.slice(2)
const renamed: readonly (readonly [path: string, member: string])[] = JSON.parse(changes)

registerHooks({
  load(file, context, next) {
    const loaded = next(file, context)
    const members = renamed.flatMap(([path, member]) => (file.includes(`node_modules${path}`) ? member : []))
    if (members.length === 0 || !loaded.source) return loaded
    const text = typeof loaded.source === 'string' ? loaded.source : new TextDecoder().decode(loaded.source)
    return { ...loaded, source: text.replaceAll(new RegExp(`\\b(${members.join('|')})\\b`, 'g'), '$1Renamed') }
  },
})

const load = createRequire(import.meta.url)
const { defineParticipant } = await import('verdict')
const { startInProcess } = await import('verdict/testing')
const { joinedServices } = await import('../joined-services.ts')
const { world } = await startInProcess()
const start = (work: () => unknown): Promise<unknown> =>
  Promise.resolve()
    .then(work)
    .catch((error: unknown) => console.log(String(error)))

for (const [name, make] of Object.entries(joinedServices))
  await start(async () => {
    const { resource } = await make(load, url)
    const serving = await defineParticipant({ name: name.replaceAll('.', '-'), resource }).serve({ world })
    await serving.stop()
  })

const { mysql } = await import('verdict/mysql')
await start(() => mysql(load('mysql2').createPool({}))) // joins the pool, and opens no connection

const { joinDispatcher } = await import('verdict/http')
const { Agent } = await import('undici')
await start(() => joinDispatcher(new Agent()))

const { NestFactory } = await import('@nestjs/core')
const { VerdictModule } = await import('verdict/nestjs')
await NestFactory.createApplicationContext(VerdictModule.forRoot({ name: 'nest' }), { logger: false })
setImmediate(() => process.exit())
