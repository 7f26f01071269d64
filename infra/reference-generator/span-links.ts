/** The links between spans. A span is written as its name and its package. A test compares them with a real run. */
export const spanLinks: readonly { from: string; to: string; why: string }[] = [
  { from: 'transaction | client', to: 'hold | client', why: 'The transaction requires that lock or leadership.' },
  {
    from: 'coordinator/look | client',
    to: 'coordinator/commit | client',
    why: 'The transaction was decided in that commit request.',
  },
  {
    from: '<participant>/outcome | coordinator',
    to: 'coordinator/commit | client',
    why: 'The outcome is sent again, or is sent by a later leader.',
  },
  {
    from: '<participant>/outcome | participant',
    to: '<participant>/<operation> | client',
    why: 'The participant learned the outcome by asking for it.',
  },
  {
    from: '<participant>/outcome | participant',
    to: '<participant>/outcome | coordinator',
    why: 'This is another attempt to apply the outcome.',
  },
  {
    from: '<participant>/<operation> | participant',
    to: '<participant>/<operation> | client',
    why: 'The linked transaction deferred this call.',
  },
  {
    from: 'coordinator/inquiry | participant',
    to: '<participant>/<operation> | client',
    why: 'The linked call opened the branch. A span has at most 32 of these links.',
  },
  {
    from: 'take up | coordinator',
    to: '<participant>/<operation> | client',
    why: 'The linked call opened the branch.',
  },
  { from: 'recovered | coordinator', to: 'take up | coordinator', why: 'The linked trace decided the transaction.' },
  {
    from: 'settled | coordinator',
    to: '<participant>/outcome | coordinator',
    why: 'The linked trace is the last delivery of the outcome to that participant.',
  },
  {
    from: 'coordinator/commit | coordinator',
    to: 'take up | coordinator',
    why: 'The client returned after a leader had resumed its transaction.',
  },
  {
    from: 'append | raft',
    to: 'decide | coordinator',
    why: 'The decision waits for this batch. A span has at most 128 of these links.',
  },
  { from: 'decide | coordinator', to: 'append | raft', why: 'The decision is in that batch.' },
]
