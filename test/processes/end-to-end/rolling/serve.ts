/** One instance of a bank, as a process that shuts down as the guide describes. */
import { defineBank } from './bank.ts'

const { BANK = '', DATABASE_URL = '' } = process.env
const serving = await defineBank(BANK, DATABASE_URL).serve()
process.once('SIGTERM', () => void serving.stop())
console.log(JSON.stringify({ msg: 'serving' }))
