import { createRequire } from 'node:module'
import { testJoinedServices } from './joined-cases.ts'

testJoinedServices(createRequire(import.meta.url))
