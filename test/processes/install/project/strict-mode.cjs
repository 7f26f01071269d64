'use strict'
// Reports what a callback of Bluebird gets once Verdict has wrapped it. A wrapper that is not in strict mode would turn
// each `this` into an object.
const { AsyncLocalStorage } = require('node:async_hooks')
const Bluebird = require('bluebird')
const { startService } = require('verdict')
const { startInProcess } = require('verdict/testing')

const request = new AsyncLocalStorage()

function describeCall() {
  return `${request.getStore()} has ${typeof this}`
}

exports.describeCalls = async () => {
  const inProcess = await startInProcess()
  const verdict = await startService({ name: 'shop', signals: [] })
  const call = (name, receiver) => request.run(name, () => Bluebird.bind(receiver).then(describeCall))
  const calls = await Promise.all([call('a', undefined), call('b', 5)])
  await verdict.stop()
  await inProcess.stop()
  return calls.join(', ')
}
