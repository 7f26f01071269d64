import { describe, expect, test } from 'vitest'
import type { Stage } from '../attacks/stage.ts'
import type { Links } from './links.ts'
import { nameOf, observedMs, services, setStage, sufferFault } from './scripts.ts'

/** The promise: commits resume within this time after one link or server fails. */
const resumeWithinMs = 3_000

async function expectProgress(stage: Stage, inject: (links: Links) => unknown, forMs?: number): Promise<void> {
  const { pauseMs, errors } = await sufferFault(stage, inject, forMs)
  expect(pauseMs).toBeLessThan(resumeWithinMs)
  expect(errors).toEqual([])
}

describe.each([3, 5])('with %i servers, commits resume within 3 s', (size) => {
  const servers = ['leader', 'follower 1', 'follower 2']
  // Followers beyond the second add no new kind of link.
  const links = [
    ...servers.flatMap((one, index) => servers.slice(index + 1).map((other) => [one, other] as const)),
    ...(size === 3 ? services.flatMap((one) => servers.map((other) => [one, other] as const)) : []),
    ...(size === 5 ? [['alpha-1', 'leader'] as const] : []),
  ]

  test.each(links)('after a cut between %s and %s', async (one, other) => {
    const stage = await setStage({ size })
    await expectProgress(stage, (cuts) => cuts.cut(nameOf(stage, one), nameOf(stage, other)))
  })

  test.each(links.flatMap(([one, other]) => [[one, other] as const, [other, one] as const]))(
    'after a one-way cut from %s to %s',
    async (from, to) => {
      const stage = await setStage({ size })
      await expectProgress(stage, (cuts) => cuts.cutOneWay(nameOf(stage, from), nameOf(stage, to)))
    },
  )

  describe.each(['leader', 'follower 1'])('after the server of %s', (role) => {
    test.each(['crash', 'powerCut', 'pause'] as const)('has a %s', async (fault) => {
      const stage = await setStage({ size })
      const server = stage.simulation.processes.get(nameOf(stage, role))
      await expectProgress(stage, () => {
        server?.[fault]()
        if (fault === 'pause') stage.simulation.plan(observedMs, () => server?.resume())
      })
    })

    test('goes silent, until after its routes were dropped', async () => {
      const stage = await setStage({ size })
      await expectProgress(stage, (cuts) => cuts.silence(nameOf(stage, role)), 18_000)
    })

    test('is cut from the other servers only', async () => {
      const stage = await setStage({ size })
      const name = nameOf(stage, role)
      await expectProgress(stage, (cuts) => stage.cluster.hosts.map((other) => cuts.cut(name, other)))
    })
  })
})
