import { switchover } from './standby.ts'
import { table } from './table.ts'

// The other procedures of docs/operate/changing-a-database.md are in the other tests of this folder.
table('a switchover', switchover, [{ title: 'loses nothing, and needs no restart' }])
