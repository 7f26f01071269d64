// Runs a replica on the store in the folder given, notes what it has acknowledged in a file, and dies while the store
// is open.

import { writeFileSync } from 'node:fs'
import { groupIdOf, parseManifest } from '@verdict/coordinator'
import { recordedLog } from './recording.ts'
import { LoneReplica } from './replica.ts'
import { atTheEnd, beforeTheEnd } from './working-group.ts'

const [path, manifest, file] = process.argv.slice(2)
if (path === undefined || manifest === undefined || file === undefined)
  throw new Error('Expected the folder of a store, its manifest, and a file for what is noted.')
const lone = await LoneReplica.start(path, groupIdOf(parseManifest(manifest)), 1_000)
for (const command of beforeTheEnd) await lone.propose(command)
await Promise.all(atTheEnd.map((command) => lone.propose(command)))
writeFileSync(file, JSON.stringify(recordedLog(manifest, lone.space, [...beforeTheEnd, ...atTheEnd])))
process.kill(process.pid, 'SIGKILL')
