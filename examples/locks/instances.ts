import { startService } from 'verdict'

const verdict = await startService({ name: 'render' })
const renderers = verdict.service<{ url: string }>('render')

await using _entry = await renderers.register({ url: 'http://10.0.0.7:8080' }) // Removed when this process ends.
using all = await renderers.watch()
console.log([...all.current.values()].map(({ url }) => url))
