import { DataSource } from 'typeorm'
import { Order } from './order.entity.js'

export const source = new DataSource({
  type: 'postgres',
  url: process.env.DATABASE_URL ?? '',
  entities: [Order],
})
