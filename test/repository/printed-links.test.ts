// Messages, alerts and comments leave explanations to the manual, so a page must keep what they link to.
import { reasonCodes } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { anchorsOf } from './anchors.ts'
import { type Source, sources } from './sources.ts'

const pages = new Map(sources('docs/**/*.md').map((page) => [page.path, anchorsOf(page)]))
const errorsPage = 'docs/reference/errors.md'

function isDead(link: string): boolean {
  const [path = '', anchor] = link.split('#')
  const anchors = pages.get(path)
  return anchors === undefined || (anchor !== undefined && !anchors.has(anchor))
}

/** Finds whole links, anchors that a template appends to a constant, and the sections given to `withLinkToCode`. */
function linksIn({ text }: Pick<Source, 'text'>): string[] {
  const whole = text.match(/\bdocs\/[\w/-]+\.md(#[\w-]+)?/g) ?? []
  const appended = [...text.matchAll(/\${([^}]+)\}(#[a-z][\w-]*)/g)].map(([link, name = '', anchor = '']) => {
    const [, path] = /^\w+$/.test(name) ? (new RegExp(`const ${name} = '(docs/[^']+)'`).exec(text) ?? []) : []
    // A path that cannot be found counts as dead, because no test would notice that its anchor is gone.
    return path === undefined ? link : `${path}${anchor}`
  })
  const sections = [...text.matchAll(/withLinkToCode\(\w+, (?:[^?)]*\? )?'([\w-]+)'/g)]
  return [...whole, ...appended, ...sections.map(([, anchor = '']) => `${errorsPage}#${anchor}`)]
}

test('a link is found in each form in which the sources write it', () => {
  const text = [
    "const guide = 'docs/guides/http.md'",
    `warn(\`See \${guide}#one, \${unknown}#two and docs/none.md#three.\`, withLinkToCode(message, 'four'))`,
  ].join('\n')
  expect(linksIn({ text }).filter(isDead)).toEqual([
    'docs/none.md#three',
    'docs/guides/http.md#one',
    `\${unknown}#two`,
    `${errorsPage}#four`,
  ])
})

test('each page and anchor that a message, an alert or a comment names exists', () => {
  const files = [
    ...sources('{packages,services}/*/src/**/*'),
    ...sources('{examples,infra/{demo,deploy,examples},.github}/**/*'),
    ...sources('{docs/*.json,infra/lab.ts}'),
  ].filter(({ path }) => !path.endsWith('.md'))
  const links = files.flatMap((file) => linksIn(file).map((link) => ({ file: file.path, link })))
  expect(links.length).toBeGreaterThan(100)
  expect(links.filter(({ link }) => isDead(link))).toEqual([])
})

// `reference.integration.test.ts` checks the same for the codes of warnings and of the other errors.
test('the reason of each abort has its section on the page of errors', () => {
  expect(Object.values(reasonCodes).filter((code) => isDead(`${errorsPage}#${code}`))).toEqual([])
})

/** Users have copied the alert rules and dashboards of earlier releases, so these links never change. */
const releasedLinks = [
  'docs/operate/monitoring.md',
  'docs/reference/telemetry.md',
  ...[
    'backup-failing',
    'broken-link',
    'call-failed',
    'call-retried',
    'calls-waiting',
    'data-at-risk',
    'database-unusable',
    'failing',
    'hazard',
    'in-doubt',
    'limit-reached',
    'lock-timeouts',
    'no-leader',
    'no-metrics',
    'not-settled',
    'poisoned',
    'quarantined',
    'replica-silent',
    'service-down',
    'transactions-failing',
    'unusable-messages',
  ].map((name) => `docs/operate/runbooks/${name}.md`),
]

test('each link in the alert rules of an earlier release still leads to its runbook', () => {
  expect(releasedLinks.filter(isDead)).toEqual([])
})
