import { testVisibility } from './postgres-visibility-cases.ts'

testVisibility((library) => library === 'pg')
