import 'verdict'
import { connect } from 'verdict/client'
import { type CallContext, defineParticipant } from 'verdict/participant'
import { postgres } from 'verdict/postgres'

// This declaration applies to every file of a program, so the repository's own type check leaves this file out.
declare module 'verdict' {
  interface Metadata {
    tenant: string
  }
}

export const tenantOf = ({ metadata }: CallContext): string | undefined => metadata.tenant

// @ts-expect-error a deferred call has no metadata
export const certainTenantOf = ({ metadata }: CallContext): string => metadata.tenant

export const bank = defineParticipant({
  name: 'bank',
  resource: postgres({ connectionString: 'postgres://127.0.0.1/bank' }),
  around: ({ context }, run) => context.metadata.tenant?.startsWith('a') && run(),
})

export async function connectTwice(): Promise<void> {
  await connect({ owner: 'desk', metadata: () => ({ tenant: 'acme' }) })
  // @ts-expect-error the tenant is a string
  await connect({ owner: 'desk', metadata: () => ({ tenant: 1 }) })
}
