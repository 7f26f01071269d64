import { DataTypes, Model, Sequelize } from 'sequelize'

export const sequelize = new Sequelize(process.env.DATABASE_URL ?? '')

export class Order extends Model {
  declare id: number
}
const id = { type: DataTypes.INTEGER, primaryKey: true, autoIncrement: true }
const columns = { id, sku: DataTypes.TEXT, quantity: DataTypes.INTEGER }
Order.init(columns, { sequelize, tableName: 'orders', timestamps: false })
