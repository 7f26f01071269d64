import { participantName } from '@verdict/protocol'
import type { KnownService, ServiceSurvey } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import { checkParticipants } from '../src/snapshots/backup-command.ts'

const running = { reporting: 1, silent: 0, isConnected: true, isRetired: false }

function surveyWith(stock: Partial<KnownService>): ServiceSurvey {
  const services = [
    { participant: participantName('orders'), ...running },
    { participant: participantName('stock'), ...running, ...stock },
  ]
  return { ageMs: 0, isAnswered: true, known: 2, services }
}

test.each([
  ['stopped', { reporting: 0, isConnected: false }],
  ['retired but running', { isRetired: true }],
  ['retired but frozen', { isRetired: true, reporting: 0, silent: 1 }],
])('a backup must name or exclude a participant that is %s', (_, stock) => {
  expect(() => checkParticipants(surveyWith(stock), ['orders'], [])).toThrow('it would omit stock')
  expect(() => checkParticipants(surveyWith(stock), ['orders'], ['stock'])).not.toThrow()
})

test('a backup may omit a participant that is retired and stopped', () => {
  expect(() => checkParticipants(surveyWith({ isRetired: true, reporting: 0 }), ['orders'], [])).not.toThrow()
})

test.each([
  ['missing', undefined],
  ['unfinished', { ...surveyWith({}), isAnswered: false }],
  ['truncated', { ...surveyWith({}), known: 3 }],
])('a backup is refused if the list of participants is %s', (_, survey) => {
  expect(() => checkParticipants(survey, ['orders', 'stock'], [])).toThrow('has not listed all participants')
})

test('a backup cannot both name and exclude a participant', () => {
  expect(() => checkParticipants(surveyWith({}), ['orders', 'stock'], ['stock'])).toThrow('Remove stock from either')
})
