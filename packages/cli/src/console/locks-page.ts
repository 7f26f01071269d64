import type { Viewed } from '@verdict/protocol'
import { leaderReport, type Observation } from '../findings/observation.ts'
import { type Markup, markup } from '../markup.ts'
import { maxLocks } from '../requests/instances.ts'
import { nameOf } from '../terminal/keys.ts'
import { age, amount, writeTable } from './elements.ts'
import type { Page } from './page.ts'

type Claim = Viewed['occupants'][number]

/** Holders, and waiters, that are shown for one lock. */
const maxClaims = 5

/** The page that shows who holds each lock, and who waits for it. */
export function locksPage(observed: Observation): Page {
  return {
    title: 'Locks',
    at: '/locks',
    main: markup`<main class="subject"><h1>Locks</h1>${writeLocks(observed)}</main>`,
  }
}

/** Writes the locks and their recent timeouts. */
export function writeLocks(observed: Observation): Markup {
  const body =
    leaderReport(observed) === undefined || observed.locks === undefined
      ? markup`<p>The locks are unknown, because no leader has listed them.</p>`
      : [writeHeld(observed), writeTimeouts(observed)]
  return markup`${body}`
}

/** Writes a row for each holder, because a semaphore has several. Locks with the most waiters come first. */
function writeHeld({ locks = [], hasMoreLocks }: Observation): Markup {
  const rows = locks
    .map(({ place, occupants }) => ({
      name: nameOf(place),
      holders: occupants.filter(({ waits }) => !waits),
      waiters: occupants.filter(({ waits }) => waits),
    }))
    .toSorted((one, other) => other.waiters.length - one.waiters.length)
    .flatMap(({ name, holders, waiters }) =>
      holders
        .slice(0, maxClaims)
        .map((holder, at) => [
          name,
          markup`${holder.owner}<small>${holder.process}</small>${at === maxClaims - 1 && writeRest(holders)}`,
          ageOf(holder),
          at === 0 ? writeWaiters(waiters) : '',
          String(holder.mark),
        ]),
    )
  const cut =
    hasMoreLocks &&
    markup`<p class="counts">Only the first ${maxLocks} locks are shown. <code>verdict lock list</code> prints all of them.</p>`
  if (rows.length === 0) return cut ?? markup`<p>No lock is held.</p>`
  return markup`${cut}${writeTable(['Lock', 'Holder', 'Age', 'Waiters', 'Token'], rows)}`
}

function writeWaiters(waiters: readonly Claim[]): Markup | string {
  const lines = waiters
    .slice(0, maxClaims)
    .map((each) => markup`<div><bdi>${each.owner}</bdi> for ${ageOf(each)}<small>${each.process}</small></div>`)
  return waiters.length === 0 ? 'None' : markup`${lines}${writeRest(waiters)}`
}

function writeRest({ length }: readonly Claim[]): Markup | false {
  return length > maxClaims && markup`<div>and ${amount(length - maxClaims)} more</div>`
}

function ageOf({ ageMs }: Claim): string {
  return ageMs === undefined ? '–' : age(ageMs)
}

function writeTimeouts({ activity }: Observation): Markup {
  const rows = (activity?.locks ?? []).map(({ key, failed, quietMs = 0, cause }) => [
    nameOf(key),
    amount(failed),
    `${age(quietMs)}\u00a0ago`,
    markup`<span class="message">${cause?.message}</span>`,
  ])
  const none = activity
    ? 'No client has reported a timeout in the last 15 minutes.'
    : 'The timeouts are unknown, because the leader has not sent them.'
  return markup`<h2>Recent timeouts</h2>${rows.length > 0 ? writeTable(['Lock', 'Timeouts', 'Latest', 'Error'], rows) : markup`<p>${none}</p>`}`
}
