// The services that use the recorded volumes of `verdict server`.

import { type Contract, defineParticipant, type Verdict } from 'verdict'
import { type LmdbResource, lmdb } from 'verdict/lmdb'

export const serverNames: readonly string[] = ['a', 'b', 'c']

/** The LMDB stores that are recorded with the volumes. The service `north` has moved from `north-left` to `north`. */
export const storeNames: readonly string[] = ['north', 'north-left', 'south']

/** What is recorded beside the volumes. The secret was made for the recording, and protects nothing. */
export interface RecordedServers {
  readonly secret: string
  /**
   * One token of each role, and in `restricted` one that may call only `south`. They contain the addresses of the
   * recording.
   */
  readonly tokens: Readonly<Record<'service' | 'participant' | 'client' | 'restricted' | 'tool' | 'operator', string>>
  readonly group: string
  /** The ids of the replicas, in the order of `serverNames`. */
  readonly replicas: readonly string[]
  /** The kept id of the only transfer. */
  readonly id: string
  /** The value of the setting `rate`. */
  readonly rate: number
}

export interface Bank {
  add(cents: number): Promise<void>
}

/** Serves a bank on the LMDB store in `path`, until `end` is disposed. */
export async function serveBank(
  name: string,
  path: string,
  token: string,
  end: AsyncDisposableStack,
): Promise<LmdbResource> {
  const resource = lmdb({ path, durability: 'weak' })
  const bank = defineParticipant({
    name,
    resource,
    callers: ['kiosk', 'shop'],
    operations: {
      async add(cents: number, { store }) {
        await store.put('cents', Number((await store.get('cents')) ?? 0) + cents)
      },
    },
  })
  end.use(await bank.serve({ servers: token, onEvent: () => undefined }))
  return resource
}

/** Moves one cent from `north` to `south`. */
export async function transfer(client: Verdict, id: string): Promise<void> {
  await client.submit([client.call<Contract<Bank>>('north').add(-1), client.call<Contract<Bank>>('south').add(1)], {
    id,
  })
}
