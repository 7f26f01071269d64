// An ES module that imports `node:http` reads all its exports. These three load the whole of `fetch`, in a fifth of the
// processor time of a start.
const http = process.getBuiltinModule('node:http')
for (const name of ['WebSocket', 'CloseEvent', 'MessageEvent']) Object.defineProperty(http, name, { value: undefined })
