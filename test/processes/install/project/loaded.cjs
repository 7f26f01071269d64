// Writes to `loaded.json` which packages and source files are loaded. Run it with `node --require`.
const { readFileSync, writeFileSync } = require('node:fs')

process.on('exit', () => {
  const files = Object.keys(require.cache)
  const packages = files.flatMap((file) => /.*node_modules\/([^/]+)/.exec(file)?.[1] ?? [])
  const chunks = files.filter((file) => file.includes('/verdict/dist/')).map((file) => readFileSync(file, 'utf8'))
  // A comment with its path precedes the code of each source file.
  const sources = chunks.flatMap((text) => text.match(/(?<=^\/\/ )(packages|node_modules)\/\S+$/gm) ?? [])
  writeFileSync('loaded.json', JSON.stringify({ packages, sources }))
})
