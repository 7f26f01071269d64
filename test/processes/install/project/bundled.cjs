// Loads the entries of a deployed service, and with them every dependency of Verdict.
const { connect } = require('verdict')
const { postgres } = require('verdict/postgres')
const { createLog } = require('verdict/telemetry')

createLog({ name: 'service', level: 'info' }).info(`${typeof connect} ${typeof postgres}`)
