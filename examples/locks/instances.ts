import { startService } from 'verdict'

const verdict = await startService({ name: 'render' })
const renderers = verdict.service<{ url: string }>('render')

await renderers.register({ url: 'http://10.0.0.7:8080' })
const all = await renderers.instances()
console.log([...all.values()].map(({ url }) => url))
