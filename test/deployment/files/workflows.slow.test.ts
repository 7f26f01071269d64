import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { actionlintProgram } from '../../../infra/servers/programs.ts'

const folder = join(import.meta.dirname, '..', '..', '..', '.github', 'workflows')
const actionlint = actionlintProgram()

test.skipIf(actionlint === undefined).each(readdirSync(folder))('actionlint accepts the workflow %s', (name) => {
  const file = join(folder, name)
  expect(spawnSync(actionlint ?? '', [file], { encoding: 'utf8' })).toMatchObject({ status: 0, stdout: '' })
})
