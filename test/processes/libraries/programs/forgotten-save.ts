import { connect } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { startInProcess } from '@verdict/testing'
import { DataTypes, Sequelize } from 'sequelize'

// Functions that do not await their last `save()`. Run by careless.test.ts, since a rejection that nothing handles ends
// a process.

const url = process.argv[2]
if (url === undefined) throw new Error('expected the URL of a database')
const sequelize = new Sequelize(url, { logging: false })
const Item = sequelize.define('item', { n: DataTypes.INTEGER }, { timestamps: false, freezeTableName: true })
await Item.sync()
const verdict = await startInProcess()
const client = await connect({ world: verdict.world, owner: 'test' })
const orders = defineParticipant({ name: 'orders', resource: postgres(sequelize) })
const serving = await orders.serve({ world: verdict.world, onEvent() {} })

/** Saves an item after some turns of the event loop, as a slow validation makes it. */
async function saveLater(n: unknown, turns: number): Promise<void> {
  for (let turn = 0; turn < turns; turn += 1) await new Promise(setImmediate)
  await Item.create({ n }, { validate: false })
}

for (const [n, turns] of [
  [1, 0] as const,
  ['no number', 0] as const,
  [1, 1] as const,
  [1, 2] as const,
  [1, 4] as const,
]) {
  const isOver = Promise.withResolvers<void>()
  const careless = client.transaction(async () => {
    await Item.create({ n: 0 })
    void saveLater(n, turns).finally(isOver.resolve)
  })
  console.log(await careless.then(() => 'committed', String))
  await isOver.promise
  await new Promise(setImmediate) // Node reports rejections after the microtasks
}
await serving.stop()
await client.close()
await verdict.stop()
await sequelize.close()
console.log('The process goes on.')
