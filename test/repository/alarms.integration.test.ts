import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, posix } from 'node:path'
import { promisify } from 'node:util'
import { metrics } from '@verdict/protocol/telemetry'
import { beforeAll, describe, expect, test } from 'vitest'
import { debianProgram } from '../../infra/servers/programs.ts'
import { metrics as logMetrics } from '../../packages/raft/src/telemetry/names.ts'
import emitted from '../processes/telemetry/emitted.json' with { type: 'json' }
import { type Source, sources } from './sources.ts'

const folder = join(import.meta.dirname, '..', '..', 'infra', 'deploy', 'prometheus')

function page(path: string): Source {
  const [found] = sources(path)
  if (found === undefined) throw new Error(`There is no ${path}.`)
  return found
}

const prometheusName = (name: string): string => name.replaceAll('.', '_')

/** What `OTEL_METRICS_EXPORTER=prometheus` makes of an instrument: the ends of its series' names. */
const endings: Readonly<Record<string, readonly string[]>> = {
  counter: ['_total'],
  histogram: ['_bucket', '_count', '_sum'],
  gauge: [''],
  'up-down counter': [''],
}

/** What Prometheus adds to each series, or to those of a histogram. */
const ofPrometheus = ['job', 'instance', 'le']

/** Each series that the product has, with its labels. The tests of telemetry compare emitted.json with a real run. */
const series = new Map<string, Set<string>>()
const defined = new Set([...Object.values(metrics), ...Object.values(logMetrics)].map(({ name }) => name))
for (const line of emitted.metrics) {
  const [name = '', , instrument = '', , attributes = ''] = line.split(' | ')
  if (!defined.has(name)) throw new Error(`emitted.json has ${name}, which is no more.`)
  for (const ending of endings[instrument] ?? []) {
    const labels = series.get(prometheusName(name) + ending) ?? new Set(ofPrometheus)
    for (const label of attributes.split(', ').filter(Boolean)) labels.add(prometheusName(label))
    series.set(prometheusName(name) + ending, labels)
  }
}

/** An alarm of the rules. */
interface Alarm {
  readonly name: string
  readonly query: string
  readonly summary: string
  readonly runbook: string
}

function alarmsOf({ text }: Source): readonly Alarm[] {
  return text
    .split(/^ +- alert: /m)
    .slice(1)
    .map((rule) => ({
      name: /^\w+/.exec(rule)?.[0] ?? '',
      query: /^ +expr: (?:>-\n)?([\s\S]*?)\n +(?:for|labels):/m.exec(rule)?.[1] ?? '',
      summary: /^ +summary: "(.*)"$/m.exec(rule)?.[1] ?? '',
      runbook: /^ +runbook_url: (.*)$/m.exec(rule)?.[1] ?? '',
    }))
}

/** The metrics that a query asks for, and the labels by which it chooses or groups. */
function namedIn(query: string): { readonly metrics: readonly string[]; readonly labels: readonly string[] } {
  const words = (text: string): readonly string[] => text.match(/[a-z_]\w*/gi) ?? []
  const bare = query.replaceAll(/"[^"]*"/g, '""')
  const chosen = [...bare.matchAll(/\{([^}]*)\}/g)].flatMap(([, matchers = '']) => words(matchers))
  const grouping = /\b(?:by|without|on|ignoring|group_left|group_right) ?\(([^)]*)\)/g
  const grouped = [...bare.matchAll(grouping)].flatMap(([, labels = '']) => words(labels))
  const rest = bare.replaceAll(/\{[^}]*\}|\[[^\]]*\]/g, '').replaceAll(grouping, '')
  return { metrics: rest.match(/\b[a-z]+_\w+\b(?! ?\()/g) ?? [], labels: [...chosen, ...grouped] }
}

/** What a query names and the product does not have. */
function strangersIn(query: string): readonly string[] {
  const { metrics, labels } = namedIn(query)
  const known = metrics.flatMap((metric) => [...(series.get(metric) ?? [])])
  return [
    ...(metrics.length === 0 ? ['no metric'] : []),
    ...metrics.filter((metric) => !series.has(metric)),
    ...labels.filter((label) => !known.includes(label)),
  ]
}

/** A dashboard of Grafana, as far as its queries go. */
interface Dashboard {
  readonly templating: { readonly list: readonly { readonly name: string; readonly definition?: string }[] }
  readonly panels: readonly {
    readonly title: string
    readonly targets: readonly { readonly expr: string; readonly legendFormat: string }[]
  }[]
}

const dashboard = JSON.parse(page('infra/deploy/grafana/verdict.json').text) as Dashboard
const targets = dashboard.panels.flatMap(({ title, targets }) => targets.map((target) => ({ title, ...target })))

const rules = page('infra/deploy/prometheus/rules.yaml')

test('the alerts query only metrics and labels that exist', () => {
  const strange = alarmsOf(rules).flatMap(({ name, query }) => strangersIn(query).map((word) => `${name}: ${word}`))
  expect(strange).toEqual([])
  for (const { name, summary } of alarmsOf(rules)) expect(summary, name).toMatch(/^\S.*\.$/)
})

test('the dashboard queries only metrics, labels and variables that exist', () => {
  const strange = targets.flatMap(({ title, expr, legendFormat }) => {
    const shown = [...legendFormat.matchAll(/\{\{(\w+)\}\}/g)].map(([, label = '']) => label)
    const known = namedIn(expr).metrics.flatMap((metric) => [...(series.get(metric) ?? [])])
    const lost = shown.filter((label) => !known.includes(label))
    return [...strangersIn(expr), ...lost].map((word) => `${title}: ${word}`)
  })
  expect(strange).toEqual([])
  const variables = dashboard.templating.list
  const used = targets.flatMap(({ expr }) => [...expr.matchAll(/"\$(\w+)/g)].map(([, name = '']) => name))
  expect([...new Set(['datasource', ...used])].toSorted()).toEqual(variables.map(({ name }) => name).toSorted())
  for (const { name, definition } of variables) {
    if (definition === undefined) continue
    const [, metric, label = ''] = /^label_values\((?:(\w+), )?(\w+)\)$/.exec(definition) ?? []
    const labels =
      metric === undefined ? [...series.values()].flatMap((all) => [...all]) : [...(series.get(metric) ?? [])]
    expect(labels, name).toContain(label)
  }
})

test('the runbook of each alert exists and names the alert', () => {
  expect(alarmsOf(rules).length).toBeGreaterThan(0)
  for (const { name, runbook } of alarmsOf(rules)) expect(page(runbook).text, runbook).toContain(`\`${name}\``)
})

/** The pages of findings that no metric shows. Only an operator's command or the log reports them. */
const withoutAlert = [
  'docs/operate/backup-and-restore.md',
  'docs/operate/monitoring.md',
  'docs/operate/releases.md',
  'docs/operate/runbooks/marked-copy.md',
  'docs/operate/runbooks/nats-unreachable.md',
  'docs/operate/runbooks/not-decided.md',
  'docs/operate/runbooks/other-store.md',
  'docs/operate/security.md',
]

const manualsIn = (text: string): readonly string[] =>
  [...text.matchAll(/\bmanual: '([^']+)'/g)].map(([, path = '']) => path)

test('the page of each finding is the runbook of an alert, or is a listed exception', () => {
  const manuals = new Set(sources('packages/cli/src/findings/*.ts').flatMap(({ text }) => manualsIn(text)))
  const runbooks = new Set(alarmsOf(rules).map(({ runbook }) => runbook))
  expect([...manuals].filter((path) => !runbooks.has(path)).toSorted()).toEqual(withoutAlert)
})

test('each finding about services has a runbook with an alert, unless it reports an unknown state', () => {
  const functions = page('packages/cli/src/findings/services.ts').text.split(/^(?:export )?function /m)
  const findings = functions.filter((text) => /\blevel: /.test(text) && !text.startsWith('unknown('))
  const runbooks = alarmsOf(rules).map(({ runbook }) => runbook)
  expect(findings.length).toBeGreaterThan(0)
  for (const text of findings) expect(runbooks, /^\w+/.exec(text)?.[0]).toContain(manualsIn(text)[0])
})

test('each runbook is in the index', () => {
  for (const { path } of sources('docs/operate/runbooks/*.md')) {
    const name = posix.basename(path)
    if (name !== 'README.md') expect(page('docs/operate/runbooks/README.md').text).toContain(`](${name})`)
  }
})

test('each alarm is tested with a case where it fires and with one where it does not', () => {
  const { text } = page('infra/deploy/prometheus/rules.test.yaml')
  for (const { name } of alarmsOf(rules)) {
    expect(text, name).toMatch(new RegExp(`alertname: ${name}\n +exp_alerts:\n`))
    expect(text, name).toContain(`alertname: ${name}\n        exp_alerts: []\n`)
  }
})

test('what no series has is found', () => {
  const query = 'sum by (job, verdict_limit) (rate(verdict_raft_leading{verdict_replica="n1", replica!=""}[5m])) > 0'
  expect(strangersIn(query)).toEqual(['replica', 'verdict_limit'])
  expect(strangersIn('absent(verdict_limit_refusals)')).toEqual(['verdict_limit_refusals'])
  expect(strangersIn('1 > 0')).toEqual(['no metric'])
})

describe('Prometheus itself', { timeout: 300_000 }, () => {
  let promtool: string | Error
  const run = promisify(execFile)

  beforeAll(() => {
    try {
      promtool = debianProgram('prometheus', 'usr/bin/promtool')
    } catch (error) {
      promtool = error as Error
    }
  }, 300_000)

  test('passes the tests of the alert rules', async (context) => {
    if (promtool instanceof Error) return context.skip(promtool.message)
    const { stdout } = await run(promtool, ['test', 'rules', 'rules.test.yaml'], { cwd: folder })
    expect(stdout).toContain('SUCCESS')
  })

  test('can read the queries of the dashboard', async (context) => {
    if (promtool instanceof Error) return context.skip(promtool.message)
    const draft = mkdtempSync(join(tmpdir(), 'verdict-dashboard-'))
    const file = join(draft, 'rules.yaml') // JSON is YAML, too
    const queries = targets.map(({ expr }, index) => ({
      record: `query_${index}`,
      expr: expr.replaceAll('$__rate_interval', '1m'),
    }))
    try {
      writeFileSync(file, JSON.stringify({ groups: [{ name: 'dashboard', rules: queries }] }))
      const { stdout } = await run(promtool, ['check', 'rules', file])
      expect(stdout).toContain(`SUCCESS: ${queries.length} rules found`)
    } finally {
      rmSync(draft, { recursive: true, force: true })
    }
  })
})
