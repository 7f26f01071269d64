import { DataTypes, Model } from 'sequelize'
import { sequelize } from './db.js'

export interface Reservation {
  order: number
  sku: string
  quantity: number
}

class Item extends Model {
  declare free: number
}
const sku = { type: DataTypes.TEXT, primaryKey: true }
const options = { sequelize, tableName: 'items', timestamps: false }
Item.init({ sku, free: DataTypes.INTEGER }, options)

export class SoldOut extends Error {}

export async function reserve({ order, sku, quantity }: Reservation) {
  return sequelize.transaction(async (transaction) => {
    const item = await Item.findByPk(sku, { transaction, lock: true })
    if (!item || item.free < quantity) throw new SoldOut(`No ${sku} is left.`)
    await item.decrement('free', { by: quantity, transaction })
    return { order, left: item.free - quantity }
  })
}
