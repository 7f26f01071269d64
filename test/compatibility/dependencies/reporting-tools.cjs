// Starts each tool with a mock as its vendor, and with its other connections switched off. `report` records an event
// without waiting for it. A tool that keeps events in a buffer has `flush`, which the service calls at its shutdown, or
// `flushesBeforeExit` if the process must end by itself.

function startDatadog(url, options) {
  process.env.DD_INSTRUMENTATION_TELEMETRY_ENABLED = 'false'
  process.env.DD_REMOTE_CONFIGURATION_ENABLED = 'false'
  process.env.DD_CRASHTRACKING_ENABLED = 'false'
  const tracer = require('dd-trace').init({ url: url.origin, startupLogs: false, ...options })
  return (event) => tracer.startSpan(event).finish()
}

module.exports = {
  Sentry(url) {
    const sentry = require('@sentry/node')
    // Breadcrumbs could repeat an event that was lost.
    sentry.init({ dsn: `http://key@${url.host}/1`, maxBreadcrumbs: 0 })
    return { report: (event) => sentry.captureException(new Error(event)), flush: () => sentry.close() }
  },

  // The tracer flushes by itself when the process has no more work.
  'dd-trace': (url) => ({ report: startDatadog(url, {}), flushesBeforeExit: true }),

  'dd-trace without a buffer': (url) => ({ report: startDatadog(url, { flushInterval: 0 }) }),

  winston(url) {
    const { createLogger, transports } = require('winston')
    const batches = { batch: true, batchCount: 3, batchInterval: 1_000 }
    const log = createLogger({ transports: [new transports.Http({ host: url.hostname, port: url.port, ...batches })] })
    // The timer of an incomplete batch keeps the process alive.
    return { report: (event) => log.info(event), flushesBeforeExit: true }
  },

  PostHog(url) {
    const { PostHog } = require('posthog-node')
    const client = new PostHog('key', { host: url.origin })
    return { report: (event) => client.capture({ distinctId: 'customer', event }), flush: () => client.shutdown() }
  },

  Bugsnag(url) {
    const bugsnag = require('@bugsnag/node')
    const endpoints = { notify: url.origin, sessions: url.origin }
    bugsnag.start({ apiKey: 'a'.repeat(32), endpoints, maxBreadcrumbs: 0 })
    // It reads source files before it sends a report.
    return { report: (event) => bugsnag.notify(new Error(event)), flushesBeforeExit: true }
  },

  'Elastic APM'(url) {
    const apm = require('elastic-apm-node').start({
      serviceName: 'shop',
      serverUrl: url.origin,
      cloudProvider: 'none',
      centralConfig: false,
      apiRequestTime: '1s',
    })
    return { report: (event) => apm.captureError(new Error(event)), flush: () => apm.flush() }
  },

  LaunchDarkly(url) {
    const { init } = require('@launchdarkly/node-server-sdk')
    const { TestData } = require('@launchdarkly/node-server-sdk/integrations')
    const client = init('key', {
      baseUri: url.origin,
      streamUri: url.origin,
      eventsUri: url.origin,
      updateProcessor: new TestData().getFactory(),
      diagnosticOptOut: true,
    })
    return {
      ready: client.waitForInitialization({ timeout: 60 }),
      report(event) {
        client.track(event, { key: 'customer' })
        // Otherwise only a timer sends events, which never runs in a transaction.
        void client.flush()
      },
    }
  },

  'New Relic'(url) {
    for (const platform of ['AWS', 'AZURE', 'AZUREFUNCTION', 'DOCKER', 'GCP', 'KUBERNETES', 'PCF'])
      process.env[`NEW_RELIC_UTILIZATION_DETECT_${platform}`] = 'false'
    Object.assign(process.env, {
      NEW_RELIC_APP_NAME: 'shop',
      NEW_RELIC_LICENSE_KEY: 'a'.repeat(40),
      NEW_RELIC_HOST: url.hostname,
      NEW_RELIC_PORT: url.port,
      NEW_RELIC_LOG: 'stderr',
      NEW_RELIC_LOG_LEVEL: 'warn',
    })
    const newrelic = require('newrelic')
    return {
      ready: new Promise((resolve) => newrelic.agent.once('started', resolve)),
      report: (event) => newrelic.recordCustomEvent('Order', { event }),
      flush: () => new Promise((resolve) => newrelic.shutdown({ collectPendingData: true }, resolve)),
    }
  },

  // As a stream it runs in the thread of the service. As a transport it would run in a worker, where there are no
  // transactions.
  'pino-loki'(url) {
    const log = require('pino')(require('pino-loki').pinoLoki({ host: url.origin, batching: false }))
    return { report: (event) => log.info(event) }
  },
}
