// Parts that still work, but badly. The operator must be able to find out which part it is.
import { rmSync, writeFileSync } from 'node:fs'
import type { Scenarios } from '../scenario.ts'
import type { Site } from '../site.ts'

const lossy = { tools: ['nft'], lastsMs: 30_000, mayPause: 'until repaired' } as const

/** Each reservation takes four seconds, so the shop is overloaded while the processors are not. */
async function slowDownStock(site: Site): Promise<void> {
  const database = site.database('stock')
  await database.numbers(`create or replace function slowly() returns trigger language plpgsql
    as 'begin perform pg_sleep(4); return new; end'`)
  await database.numbers('create trigger slowly before insert on book for each row execute function slowly()')
}

async function speedUpStock(site: Site): Promise<void> {
  await site
    .database('stock')
    .numbers(`create or replace function slowly() returns trigger language plpgsql as 'begin return new; end'`)
}

export const degradedScenarios: Scenarios = {
  'leader-loses-packets': {
    ...lossy,
    statusSays: /network of the server c\S* seems to lose packets/,
    begin: ({ network, c }) => network.losePackets(15, c),
  },
  'leader-loses-large-packets': {
    ...lossy,
    // If the others have elected a new leader, status reports that c has broken links or does not answer.
    statusSays: /(network of the server c|and c cannot reach each other|If c\S* is running).* MTU/,
    load: { kinds: ['route', 'large-route'], pace: { perSecond: 5 } },
    begin: ({ network, c }) => network.loseLargePackets(c),
  },
  overload: {
    load: { pace: { perSecond: 30 } },
    lastsMs: 25_000,
    mayPause: 10_000,
    mayLock: 15_000,
    isOverloaded: true,
    changesSite: true,
    begin: slowDownStock,
    end: speedUpStock,
  },
  'stalled-disk': {
    layout: { stallingDisk: 'c' },
    lastsMs: 15_000,
    statusSays: /The disk of c/,
    begin: ({ stallFlag }) => writeFileSync(stallFlag, ''),
    end: ({ stallFlag }) => rmSync(stallFlag),
  },
}
