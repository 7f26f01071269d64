/** Lets a replica join over a thin link while others write: `npm run lab -- joining`. */
import { parseArgs } from 'node:util'
import { joinOverThinLink } from '../processes/raft/joining.ts'

const usage = `npm run lab -- joining [--megabytes 60] [--kilobytes-per-second 250] [--writes 100]

Three replicas as processes have so many megabytes of state. A fourth one joins over a link of so many kilobytes a second, while so many
commands of 400 bytes are written each second. Prints how large the stores are meanwhile.
`
const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '60' },
    'kilobytes-per-second': { type: 'string', default: '250' },
    writes: { type: 'string', default: '100' },
    help: { type: 'boolean', default: false },
  },
})
if (values.help) process.stdout.write(usage)
else {
  const joined = await joinOverThinLink({
    commands: (Number(values.megabytes) * 1_000_000) / 420,
    load: Number(values.writes),
    linkBytesPerSecond: Number(values['kilobytes-per-second']) * 1_000,
    withinMs: 60 * 60_000,
    onProgress: (text) => console.log(text),
  })
  const { ms, stateImages, elections, stateImageBytes, grownBytes } = joined
  const mib = (bytes: number): string => `${(bytes / 2 ** 20).toFixed(1)} MiB`
  console.log(
    `joined in ${Math.round(ms / 1_000)} s, with ${stateImages} state images of ${mib(stateImageBytes)} at most and ${elections} elections; ` +
      `no store grew by more than ${mib(grownBytes)}`,
  )
}
