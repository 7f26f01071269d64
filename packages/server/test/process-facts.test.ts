import { tmpdir } from 'node:os'
import { expect, test } from 'vitest'
import { processFacts, supervisorOf } from '../src/replica/running-replica.ts'

test('a replica reports its disk, and the permissions that it lacks', () => {
  const lacking = 'may not publish on verdict.v1.news.main'
  const { disk } = processFacts(tmpdir(), { lacking: () => undefined })
  expect(disk?.freeBytes).toBeGreaterThan(0)
  expect(disk?.totalBytes).toBeGreaterThanOrEqual(disk?.freeBytes ?? Infinity)
  expect(processFacts('/does/not/exist', { lacking: () => lacking })).toMatchObject({ lacking })
  expect(processFacts('/does/not/exist', { lacking: () => lacking })).not.toHaveProperty('disk')
})

test.each([
  ['a pod', { KUBERNETES_SERVICE_HOST: '10.0.0.1' }, 'kubernetes'],
  ['a unit', { SYSTEMD_EXEC_PID: '7' }, 'systemd'],
  ['a shell of a unit', { SYSTEMD_EXEC_PID: '6' }, undefined],
  ['a terminal', {}, undefined],
] as const)('supervisorOf recognizes the process of %s', (_, env, supervisor) => {
  expect(supervisorOf({ env, pid: 7 })).toBe(supervisor)
})
