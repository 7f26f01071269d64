import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import type { AddressInfo, Server } from 'node:net'
import { networkInterfaces } from 'node:os'
import { describe, expect, test } from 'vitest'
import { freePort } from '../../../infra/servers/port.ts'
import { Collector } from './collector.ts'
import { type Line, runSmallService } from './small-service.ts'

const warn = 40 // as pino counts

function warnings(lines: readonly Line[]): Line[] {
  return lines.filter(({ level, msg }) => level >= warn && msg !== 'refused')
}

/** Starts the server on a port that the system chooses. */
async function listening(server: Server): Promise<{ readonly url: string } & AsyncDisposable> {
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.asyncDispose]: async () => void server.close(),
  }
}

describe('telemetry is off, silently,', () => {
  test.each([
    ['when no exporter is requested', {}],
    [
      'when every exporter is none',
      { OTEL_TRACES_EXPORTER: 'none', OTEL_METRICS_EXPORTER: 'none', OTEL_LOGS_EXPORTER: 'none' },
    ],
    ['when it is disabled', { OTEL_SDK_DISABLED: 'true', OTEL_EXPORTER_OTLP_ENDPOINT: 'http://127.0.0.1:1' }],
    ['when an endpoint is empty', { OTEL_EXPORTER_OTLP_ENDPOINT: '' }],
    ['when only variables are set that request no exporter', { OTEL_SERVICE_NAME: 'x', OTEL_PROPAGATORS: 'b3' }],
  ])('%s', async (_, environment) => {
    const { code, lines, err } = await runSmallService(environment)
    expect({ code, err }).toEqual({ code: 0, err: '' })
    expect(lines.map(({ msg }) => msg)).toEqual(['refused', 'serving', 'stopped'])
    expect(lines[0]).not.toHaveProperty('trace_id')
  })
})

test('without the packages of OpenTelemetry a service runs, and logs which to install', async () => {
  const hidden = `import { registerHooks } from 'node:module'
    registerHooks({ resolve(name, context, next) { return next(name === '@opentelemetry/sdk-node' ? 'none-such' : name, context) } })`
  const { code, lines, err } = await runSmallService({
    OTEL_EXPORTER_OTLP_ENDPOINT: 'http://127.0.0.1:1',
    NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(hidden)}`,
  })
  expect({ code, err }).toEqual({ code: 0, err: '' })
  const message = expect.stringContaining(
    'is not installed; running without telemetry. To install it, run: npm install @opentel',
  )
  expect(warnings(lines).map(({ msg }) => msg)).toEqual([message])
})

describe.each(['http/protobuf', 'http/json'])('over %s', (protocol) => {
  test('traces, metrics and logs arrive with the name of the service', async () => {
    await using collector = await Collector.start()
    const { code, lines, err } = await runSmallService({
      OTEL_EXPORTER_OTLP_ENDPOINT: collector.url,
      OTEL_EXPORTER_OTLP_PROTOCOL: protocol,
    })
    expect({ code, err, warnings: warnings(lines) }).toEqual({ code: 0, err: '', warnings: [] })
    const [span] = collector.spans
    expect(collector.spans).toEqual([{ name: 'order', traceId: expect.any(String), spanId: expect.any(String) }])
    expect(collector.metrics).toEqual(expect.arrayContaining(['small.orders', 'nodejs.eventloop.utilization']))
    expect(collector.logs.map(({ body }) => body)).toEqual(['refused', 'serving'])
    expect(collector.logs[0]).toMatchObject({
      severity: 'warn',
      traceId: span?.traceId,
      spanId: span?.spanId,
      attributes: { 'exception.type': 'TypeError', 'exception.message': 'no tea' },
    })
    expect(lines[0]).toMatchObject({ trace_id: span?.traceId, span_id: span?.spanId, trace_flags: '01' })
    expect(collector.resources.length).toBeGreaterThanOrEqual(3)
    for (const resource of collector.resources) {
      expect(resource).toMatchObject({ 'service.name': 'small', 'service.version': '9.8.7', 'small.location': 'here' })
      expect(resource['service.instance.id']).toBe(collector.resources[0]?.['service.instance.id'])
      expect(Object.keys(resource).filter((key) => /^(process|host|os)\./.test(key))).toEqual([])
    }
  })
})

describe('the environment', () => {
  test('overrides the name of the service', async () => {
    await using collector = await Collector.start()
    await runSmallService({
      OTEL_EXPORTER_OTLP_ENDPOINT: collector.url,
      OTEL_SERVICE_NAME: 'tea-shop',
      OTEL_RESOURCE_ATTRIBUTES: 'service.version=7,deployment.environment.name=test',
    })
    expect(collector.resources[0]).toMatchObject({
      'service.name': 'tea-shop',
      'service.version': '7',
      'deployment.environment.name': 'test',
    })
  })

  test.each([
    ['env', 'tea-shop', []],
    ['os,serviceinstance', 'small', ['os.type', 'service.instance.id']],
    ['env,host,container,alibaba,aws,azure,gcp', 'tea-shop', ['host.name', 'os.type']],
    ['all', 'tea-shop', ['host.name', 'os.type', 'process.pid', 'service.instance.id']],
    ['none', 'small', []],
  ])('selects the resource detectors %s', async (names, service, expected) => {
    await using collector = await Collector.start()
    const { lines, err } = await runSmallService({
      OTEL_EXPORTER_OTLP_ENDPOINT: collector.url,
      OTEL_SERVICE_NAME: 'tea-shop',
      OTEL_NODE_RESOURCE_DETECTORS: names,
    })
    expect({ err, warnings: warnings(lines) }).toEqual({ err: '', warnings: [] })
    const [resource = {}] = collector.resources
    expect(resource).toMatchObject({ 'service.name': service })
    const detectable = ['host.name', 'os.type', 'process.pid', 'service.instance.id']
    expect(detectable.filter((key) => key in resource)).toEqual(expected)
  })

  test('selects the signals: an endpoint for one does not export the others', async () => {
    await using collector = await Collector.start()
    const { lines } = await runSmallService({
      OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: new URL('/v1/traces', collector.url).href,
    })
    expect(warnings(lines)).toEqual([])
    expect(collector).toMatchObject({ spans: [{ name: 'order' }], metrics: [], logs: [] })
  })

  test.each(['', '::1'])('requests an endpoint for Prometheus on the host %j, and nothing else', async (host) => {
    const port = await freePort()
    const environment = {
      OTEL_METRICS_EXPORTER: 'prometheus',
      OTEL_EXPORTER_PROMETHEUS_PORT: String(port),
      ...(host !== '' && { OTEL_EXPORTER_PROMETHEUS_HOST: host }),
    }
    const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === '::1'))
    let page = ''
    let ipv6Page = ''
    const { code, lines } = await runSmallService(environment, async () => {
      page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()
      if (hasIpv6) ipv6Page = await (await fetch(`http://[::1]:${port}/metrics`)).text()
    })
    expect(ipv6Page.includes('small_orders_total')).toBe(hasIpv6)
    expect({ code, warnings: warnings(lines) }).toEqual({ code: 0, warnings: [] })
    expect(page).toContain('small_orders_total')
    expect(page).toContain('nodejs_eventloop_utilization')
  })
})

describe('a collector', () => {
  test('that refuses everything is reported now and then, and the service continues', async () => {
    const requestCount = 30
    const enough = Promise.withResolvers<void>()
    let count = 0
    await using server = await listening(
      createHttpServer((request, response) => {
        request.resume()
        response.writeHead(500).end()
        if (++count === requestCount) enough.resolve()
      }),
    )
    const often = { OTEL_METRIC_EXPORT_INTERVAL: '20', OTEL_METRIC_EXPORT_TIMEOUT: '20' }
    const { code, lines, err } = await runSmallService(
      { OTEL_EXPORTER_OTLP_ENDPOINT: server.url, ...often },
      () => enough.promise,
    )
    expect({ code, err }).toEqual({ code: 0, err: '' })
    const sdkWarnings = warnings(lines).filter(({ msg }) => msg.startsWith('OpenTelemetry'))
    expect(sdkWarnings.length).toBeGreaterThan(0)
    expect(sdkWarnings.length).toBeLessThan(requestCount / 2)
    for (const { count: times } of sdkWarnings) expect(Math.log2(times ?? 0) % 1).toBe(0)
  })
})

test('upper case, and an unknown name beside known ones, do not turn telemetry off', async () => {
  await using collector = await Collector.start()
  const { lines } = await runSmallService({
    OTEL_EXPORTER_OTLP_ENDPOINT: ` ${collector.url}\r`,
    OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE: 'DELTA',
    OTEL_TRACES_SAMPLER: 'Always_On',
    OTEL_PROPAGATORS: '"tracecontext,foo"',
  })
  expect(warnings(lines)).toEqual([expect.objectContaining({ variable: 'OTEL_PROPAGATORS', found: 'foo' })])
  expect(collector.spans).toHaveLength(1)
  expect(collector.metrics).toContain('small.orders')
})

describe('an invalid value', () => {
  test.each([
    ['OTEL_TRACES_EXPORTER', 'zipkin'],
    ['OTEL_METRICS_EXPORTER', 'statsd'],
    ['OTEL_LOGS_EXPORTER', 'file'],
    ['OTEL_EXPORTER_OTLP_PROTOCOL', 'http/xml'],
    ['OTEL_EXPORTER_OTLP_METRICS_PROTOCOL', 'thrift'],
    ['OTEL_EXPORTER_OTLP_ENDPOINT', 'collector:4318'],
    ['OTEL_EXPORTER_OTLP_LOGS_ENDPOINT', 'http://'],
    ['OTEL_EXPORTER_OTLP_TIMEOUT', 'soon'],
    ['OTEL_EXPORTER_OTLP_COMPRESSION', 'zip'],
    ['OTEL_TRACES_SAMPLER', 'sometimes'],
    ['OTEL_TRACES_SAMPLER_ARG', '10%'],
    ['OTEL_TRACES_SAMPLER_ARG', '1.5'],
    ['OTEL_PROPAGATORS', 'jaeger'],
    ['OTEL_RESOURCE_ATTRIBUTES', 'team'],
    ['OTEL_NODE_RESOURCE_DETECTORS', 'hots'],
    ['OTEL_BSP_MAX_QUEUE_SIZE', '-1'],
    ['OTEL_BSP_SCHEDULE_DELAY', '5s'],
    ['OTEL_SPAN_LINK_COUNT_LIMIT', 'many'],
    ['OTEL_METRIC_EXPORT_INTERVAL', '0'],
    ['OTEL_EXPORTER_PROMETHEUS_PORT', '99999'],
    ['OTEL_LOG_LEVEL', 'loud'],
    ['OTEL_SDK_DISABLED', 'perhaps'],
    ['OTEL_CONFIG_FILE', 'otel.yaml'],
  ])('%s=%s is reported once, and nothing is exported', async (variable, found) => {
    await using collector = await Collector.start()
    const { code, lines, err } = await runSmallService({
      OTEL_EXPORTER_OTLP_ENDPOINT: collector.url,
      [variable]: found,
    })
    expect({ code, err }).toEqual({ code: 0, err: '' })
    expect(warnings(lines)).toEqual([
      expect.objectContaining({ level: warn, variable, found, expected: expect.any(String) }),
    ])
    expect(lines[0]?.msg).toContain(`${variable}=${found}: expected`)
    expect(collector).toMatchObject({ spans: [], metrics: [], logs: [] })
  })

  test('is reported without the password, token or key in it', async () => {
    const variables = {
      OTEL_EXPORTER_OTLP_HEADERS: 'secret-token',
      OTEL_EXPORTER_OTLP_ENDPOINT: 'ftp://me:secret-word@collector',
      OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: 'me:secret-word@collector',
      OTEL_EXPORTER_OTLP_LOGS_ENDPOINT: btoa('http://me:secret-word@collector'),
      OTEL_EXPORTER_OTLP_CLIENT_KEY: '-----BEGIN PRIVATE KEY----- secret',
      OTEL_EXPORTER_OTLP_CERTIFICATE: '/nowhere/secret.pem',
    }
    const { lines } = await runSmallService(variables)
    expect(lines.map(({ variable }) => variable)).toEqual(expect.arrayContaining(Object.keys(variables)))
    expect(JSON.stringify(lines)).not.toMatch(/secret[-.]|PRIVATE|aHR0c/)
  })
})
