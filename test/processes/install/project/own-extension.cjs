// A service that uses msgpackr too, and registers its own encoding for bytes and dates.
const { addExtension } = require('msgpackr')

const refuse = () => {
  throw new Error("Verdict has used the service's extension")
}
addExtension({ Class: Uint8Array, type: 1, write: refuse, read: refuse })
addExtension({ Class: Date, type: 2, write: refuse, read: refuse })
require('./transfer.cjs')
