import { expect, test } from 'vitest'
import { ClientMetrics } from '../../../packages/client/src/telemetry/metrics.ts'
import { Recorded } from './recorded.ts'

test('the metric of overload has a series for each of the first 100 routes, and one for the rest', async () => {
  using recorded = new Recorded({ spans: false })
  const metrics = new ClientMetrics(true)
  for (let number = 0; number < 150; number += 1) metrics.overloaded(`POST /${number}`)
  metrics.overloaded(undefined)
  const points = await recorded.points('verdict.client.overloads')
  expect(points).toHaveLength(101)
  expect(points.slice(0, 2)).toMatchObject([
    { attributes: { 'verdict.route': '_OTHER' }, value: 51 },
    { attributes: { 'verdict.route': 'POST /0' }, value: 1 },
  ])
})
