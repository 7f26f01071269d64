import { groupId, groupName } from '@verdict/protocol'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startInProcess } from '../src/in-process.ts'
import { makeTestIncarnation, markGroup, testStateOf } from '../src/test-groups.ts'

vi.mock('node:fs')
vi.mock('node:fs/promises')

const fs = process.getBuiltinModule('node:fs')
const folder = process.getBuiltinModule('node:os').tmpdir()
const newGroup = () => groupId(groupName('main'), makeTestIncarnation())

test('startInProcess works while the file system is mocked, and calls no spy', async () => {
  using write = vi.spyOn(fs, 'openSync')
  await (await startInProcess()).stop()
  expect(write).not.toHaveBeenCalled()
})

test('a test of another container does not count as running because its process id exists here', () => {
  expect(testStateOf(newGroup())).toBe('elsewhere')
})

test.runIf(process.platform === 'linux')('a test counts as killed if a later process has its id', () => {
  const [own, other] = [newGroup(), newGroup()]
  using _mark = markGroup(own)
  const ownMark = `${folder}/${fs.readdirSync(folder).find((name) => name.endsWith(own))}`
  const otherMark = ownMark.replace(own, other)
  fs.copyFileSync(ownMark, otherMark)
  onTestFinished(() => fs.rmSync(otherMark))
  expect(testStateOf(other)).toBe('running')
  fs.writeFileSync(otherMark, '') // as release 0.7.0 writes it
  expect(testStateOf(other)).toBe('running')
  fs.writeFileSync(otherMark, String(Number(fs.readFileSync(ownMark, 'utf8')) - 1))
  expect(testStateOf(other)).toBe('killed')
})
