// The pages and findings claim only what is known.
import { CommandError, permissionError } from '@verdict/admin'
import { groupName, ownerName, participantName } from '@verdict/protocol'
import { NatsConnectionError, systemClock } from '@verdict/runtime'
import { expect, onTestFinished, test, vi } from 'vitest'
import { GroupWatch } from '../src/console/group-watch.ts'
import { overviewPage } from '../src/console/overview-page.ts'
import type { RunCommand } from '../src/console/run-command.ts'
import { subjectPage } from '../src/console/subject-pages.ts'
import { transactionsPage } from '../src/console/transactions-page.ts'
import { listReported } from '../src/findings/abort-reasons.ts'
import { diagnose } from '../src/findings/diagnose.ts'
import { gracePeriodMs } from '../src/findings/finding.ts'
import type { Observation } from '../src/findings/observation.ts'
import { foldRepeats, makePicture, type PictureEvent, textOf } from '../src/picture/picture.ts'
import { busySituation } from './busy-situation.ts'
import { FakeGroup, nowMs } from './fake-group.ts'
import { id, recorded } from './samples.ts'
import { situations } from './situations.ts'

const resend = (at: number, to: string): PictureEvent => ({ kind: 'message', at, from: 'n1', to, text: 'outcome' })
const pictureOf = (events: readonly PictureEvent[]) => makePicture('a title', 'ms', events, () => 'participant')

/** What the command line and the console show of a record. */
async function show(found: typeof recorded) {
  const run: RunCommand = async (...args) =>
    args.includes('--picture')
      ? { code: 0, err: '', out: JSON.stringify(pictureOf([1, 2, 3].map((at) => resend(at, 'orders')))) }
      : await new FakeGroup({ leader: 'n1', found }).run('txn', 'show', '--json', found.id)
  const options = { run, group: 'main', observed: situations.well, query: new URLSearchParams(), ticket: 'one' }
  const { main } = await subjectPage({ kind: 'transaction', name: found.id }, { ...options, result: undefined })
  const { out } = await new FakeGroup({ leader: 'n1', found }).run('txn', 'show', found.id)
  return { page: main.text, out }
}

test.for([
  ['never-acknowledged', 'orders never confirmed the outcome before an operator (alice) resolved its branch'],
  ['effects-lost', 'orders could not apply the outcome, and an operator (alice) resolved its branch'],
] as const)('a transaction that was settled by resolving %s names the service', async ([kind, sentence]) => {
  const resolved = { by: 'alice', as: ownerName('ops'), because: 'lost', atMs: nowMs }
  const hazards = [{ participant: participantName('orders'), kind, note: '', resolved }]
  const { page, out } = await show({ ...recorded, settled: true, hazards })
  expect(page).not.toContain('Every service has applied')
  expect(page).toContain(sentence)
  expect(out).toContain(sentence)
})

test('the commands precede a timeline with folded repeats, and a repair advises to recover first', async () => {
  const { page } = await show({ ...recorded, hazards: [] })
  expect(page).toMatch(/<h2>Commands.*first run <code>verdict service recover.*<h2>Timeline.*outcome ×3/s)
})

test('a repeated message is folded until something new happens', () => {
  const applied: PictureEvent = { kind: 'message', at: 5, arrived: 5, from: 'stock', to: 'n1', text: 'applied' }
  const events = [resend(1, 'stock'), resend(2, 'orders'), resend(3, 'stock'), resend(4, 'orders'), applied]
  expect(foldRepeats(pictureOf([...events, resend(6, 'orders')])).events.map(textOf)).toEqual([
    'outcome ×2 (lost)',
    'outcome ×2 (lost)',
    'applied',
    'outcome (lost)',
  ])
})

test.for([
  [false, 'verdict txn show'],
  [true, 'verdict txn resolve'],
] as const)('each finding about a lost service leads to its transaction (retired: %s)', ([isRetired, command]) => {
  const service = { participant: participantName('payments'), reporting: 0, silent: 0, isConnected: false, isRetired }
  const survey = { ageMs: 0, isAnswered: true, known: 1, services: [service] }
  const awaited = [{ participant: service.participant, count: 3, oldestMs: 60_000, nextTryMs: 0 }]
  const down: Observation = situations['a service down']
  const replicas = down.replicas.map((each) => (each.report ? { ...each, report: { ...each.report, awaited } } : each))
  const findings = diagnose({ ...down, replicas, survey, instances: [] })
  expect(findings.map(({ key }) => key)).toEqual(expect.arrayContaining(['stopped payments', 'waiting payments']))
  for (const finding of findings.filter(({ services }) => services?.includes('payments')))
    expect(finding).toMatchObject({
      action: expect.stringMatching(/service recover payments.*manual repair/),
      command: { text: expect.stringContaining(`${command} ${id(1)}`), about: { kind: 'transaction', name: id(1) } },
    })
})

function withTransactions(): Observation {
  const busy = busySituation()
  const transactions = [{ id: id(1), outcome: 'committed', atMs: busy.atMs - 3_000, participants: [] }] as const
  const examples = [{ id: id(2), code: 'sold-out', owner: ownerName('checkout'), ageMs: 0 }]
  return { ...busy, activity: { ...busy.activity, transactions, examples } }
}

test('a transaction with an unknown time follows the others', () => {
  expect(listReported(withTransactions()).map((each) => each.id)).toEqual([id(1), id(2)])
})

test('every time has its zone, whichever zone the console runs in', async () => {
  vi.stubEnv('TZ', 'Asia/Kolkata')
  onTestFinished(() => void vi.unstubAllEnvs())
  const observed = withTransactions()
  const overview = overviewPage('main', { ...situations.well, atMs: observed.atMs }).main.text
  expect(overview).toContain(`${new Date(observed.atMs).toISOString().slice(11, 16)} UTC`)
  for (const page of [
    overview,
    transactionsPage(observed, new URLSearchParams()).main.text,
    (await show(recorded)).page,
  ])
    expect(new Set(Array.from(page.matchAll(/\d\d:\d\d(?::\d\d)?( UTC)?/g), ([, zone]) => zone))).toEqual(
      new Set([' UTC']),
    )
})

test('a replica of which only the end of the name is known is shown by its id, which is marked', () => {
  const replicas = [{ replica: 'production-amsterdam-two-2bcdfgh', isLearner: false }]
  expect(diagnose({ atMs: nowMs, replicas })[0]).toMatchObject({
    action: 'Start production-amsterdam-two-2bcdfgh (replica id).',
    command: { text: 'systemctl start verdict-replica@NAME' },
  })
  const named = replicas.map((each) => ({ ...each, name: 'verdict-production-amsterdam-two' }))
  expect(diagnose({ atMs: nowMs, replicas: named })[0].action).toBe('Start verdict-production-amsterdam-two.')
})

function connectionError(name: string): CommandError {
  const cause = new NatsConnectionError('nats://nats.example.com', Object.assign(new Error('No.'), { name }))
  return new CommandError('unavailable', cause.message, { cause })
}

test.for([
  ['No server is accessible', connectionError('ConnectionError')],
  ['The console cannot log in', connectionError('AuthorizationError')],
  [
    'The login of this console is not allowed to read',
    permissionError(Object.assign(new Error('No.'), { name: 'NatsPermissionError' }), ownerName('cli')),
  ],
] as const)('the headline without a connection has the cause: %s', async ([headline, error]) => {
  const watch = new GroupWatch({ name: groupName('main'), address: 'nats', clock: systemClock })
  watch.disconnected(error)
  const { unreachable = expect.fail('it is connected'), ...observed } = await watch.look()
  expect(diagnose({ ...observed, unreachable: { ...unreachable, forMs: gracePeriodMs } })[0].summary).toContain(
    headline,
  )
})
