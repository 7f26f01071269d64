import { setTimeout as pause } from 'node:timers/promises'
import { messageOf } from '@verdict/protocol/internal'
import type { Failure, Leftover, TrialReport } from './report.ts'
import { isExempt, NotChecked, neverDone, type Rule, RuleTimeout, runRule, startRule } from './rules.ts'
import { type Scratch, scratchName, TrialError } from './scratch.ts'

/** Further failures usually have the same cause, and the server may be overloaded. */
const maxFailures = 5

/** A connection may have been lost, or a PREPARE may have been on its way during the first attempt. */
const cleanupAttempts = 3
const cleanupPauseMs = 500

const limit = 'The trial does not show that prepared transactions survive a crash, a power failure or a failover.'

const remedies = {
  connect: 'Check the URL in the variable, and run the trial again.',
  start:
    'Correct this, and run the trial again. Of the options of a service, the trial accepts --proxy session and --durability trust-storage.',
  rule: 'If the cause is a privilege or a limit, change it. After a timeout, run the trial closer to the server. If the rule still fails, do not use Verdict with this database.',
  other: 'Check the server and the privileges of the role, and run the trial again.',
}

/**
 * Checks rules in a scratch database, and removes it. After `signal` aborts, the current rule ends first, so that the
 * cleanup does not race with it.
 */
export async function runTrial<Session extends object>(
  scratch: Scratch<Session>,
  rules: readonly Rule[],
  signal: AbortSignal,
): Promise<TrialReport> {
  const passed: string[] = []
  const failed: Failure[] = []
  const notChecked: TrialReport['notChecked'][number][] = []
  const remaining = [...rules]
  let server: string | undefined
  let leftovers: readonly Leftover[] = []
  let unfailed: TrialReport['result'] = 'passed'
  let mayHaveCreated = false
  let step = { check: 'Connecting to the server', remedy: remedies.connect }
  try {
    server = await scratch.connect()
    step = { check: 'Preparing the trial', remedy: remedies.other }
    leftovers = await scratch.leftovers()
    if (leftovers.length > 0)
      throw new TrialError(
        'An earlier trial did not clean up.',
        'Run the listed statements in their order, and then run the trial again.',
      )
    mayHaveCreated = true
    const lacks = { ...neverDone, ...(await scratch.create()) }
    step = { check: startRule.sentence, remedy: remedies.start }
    await runRule(startRule, scratch)
    step = { check: 'Emptying the scratch tables', remedy: remedies.other }
    for (const rule of rules) {
      if (signal.aborted || failed.length >= maxFailures) break
      remaining.shift()
      try {
        const reason = rule.needs && lacks[rule.needs]
        if (reason !== undefined) throw new NotChecked(reason)
        await runRule(rule, scratch)
        passed.push(rule.sentence)
      } catch (error) {
        if (error instanceof NotChecked) notChecked.push({ rule: rule.sentence, reason: error.message })
        else failed.push(failureOf(rule.sentence, error, remedies.rule))
        if (error instanceof NotChecked && !isExempt(rule, error.message)) unfailed = 'incomplete'
        if (error instanceof RuleTimeout) break
      }
      await scratch.clear()
    }
  } catch (error) {
    failed.push(failureOf(step.check, error, step.remedy))
  }
  try {
    if (mayHaveCreated) await cleanUp(scratch)
  } catch (error) {
    leftovers = await ownLeftovers(scratch).catch(() => [])
    const remedy = `${scratchName(scratch.run)} and its prepared transactions may still exist. The same command lists what is left, with the statements that remove it.`
    failed.push({ check: 'Cleaning up', cause: messageOf(error), remedy })
  }
  await scratch.close()
  if (signal.reason instanceof TrialError) failed.push(failureOf('Running the rules', signal.reason, remedies.rule))
  notChecked.push(...remaining.map(({ sentence }) => ({ rule: sentence, reason: 'the trial ended early' })))
  if (remaining.length > 0) unfailed = 'interrupted'
  const result = failed.length > 0 ? 'failed' : unfailed
  const reached = { ...(server !== undefined && { server }), ...(scratch.tls && { tls: scratch.tls }) }
  return { result, ...reached, passed, failed, notChecked, limits: [limit], leftovers }
}

/** Removes what this trial has created, and resolves only once the server lists nothing of it. */
async function cleanUp<Session extends object>(scratch: Scratch<Session>): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      for (const leftover of await ownLeftovers(scratch)) await scratch.remove(leftover)
      if ((await ownLeftovers(scratch)).length === 0) return
      throw new Error('The server still lists objects of the trial.')
    } catch (error) {
      if (attempt === cleanupAttempts) throw error
      await pause(cleanupPauseMs)
    }
  }
}

async function ownLeftovers<Session extends object>(scratch: Scratch<Session>): Promise<readonly Leftover[]> {
  return (await scratch.leftovers()).filter(({ run }) => run === scratch.run)
}

function failureOf(check: string, error: unknown, remedy: string): Failure {
  return { check, cause: messageOf(error), remedy: error instanceof TrialError ? error.remedy : remedy }
}
