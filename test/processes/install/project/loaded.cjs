// Prints the packages that `require('verdict')` loads, and the source files that are in its chunks.
const { existsSync, readFileSync } = require('node:fs')

require('verdict')

const files = Object.keys(require.cache)
const packages = files.flatMap((file) => /.*node_modules\/([^/]+)/.exec(file)?.[1] ?? [])
const maps = files.filter((file) => file.includes('/verdict/dist/')).map((file) => `${file}.map`)
const sources = maps.filter(existsSync).flatMap((map) => JSON.parse(readFileSync(map, 'utf8')).sources)
console.log(JSON.stringify({ packages, sources }))
