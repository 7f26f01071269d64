import { type CoordinatorSettings, defaultSettings } from 'verdict/coordinator'
import { expect, test } from 'vitest'

test('a complete list of the settings of a coordinator compiles, and each of its names still exists', () => {
  const settings: CoordinatorSettings = {
    resendMs: 500,
    maxResendMs: 5_000,
    hazardResendMs: 60_000,
    goneAfterMs: 1_000,
    takeUpBudgetMs: 5_000,
    settleDelayMs: 100,
    epochMs: 10_000,
    waveSize: 256,
    waveMs: 20,
    maxUnderway: 10_000,
    maxAwaitedVotes: 3_000,
    maxUnacknowledged: 250_000,
    maxUnderwayBytes: 256 * 1024 * 1024,
    deliveryWindow: 512,
    takeUpsPerWave: 32,
    maxDelivering: 50_000,
    maxResultsHeldBytes: 64 * 1024 * 1024,
    maxRecentResultsBytes: 16 * 1024 * 1024,
    maxWaiters: 16,
    alarmAfterMs: 60_000,
    quarantineMs: 30_000,
    troubleMs: 60_000,
    evidenceMs: 120_000,
    rememberStores: true,
    maxTroubles: 1_000,
    notesEvery: 100,
  }
  expect(Object.keys(defaultSettings)).toEqual(expect.arrayContaining(Object.keys(settings)))
})
