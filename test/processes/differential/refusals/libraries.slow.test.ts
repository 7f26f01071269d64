import { serverNames } from '../database.ts'
import { librariesOf } from '../libraries.ts'
import { describeRefusals } from './suite.ts'

const seeds = Number(process.env['REFUSAL_SEEDS'] ?? 40)

for (const name of serverNames) describeRefusals(name, Object.keys(librariesOf(name)), seeds)
