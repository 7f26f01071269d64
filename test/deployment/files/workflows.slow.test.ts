import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { actionlintProgram } from '../../../infra/servers/programs.ts'

const actionlint = actionlintProgram()

test.skipIf(actionlint === undefined).each(['ci', 'newest', 'release'])(
  'actionlint accepts the workflow %s',
  (name) => {
    const file = join(import.meta.dirname, '..', '..', '..', '.github', 'workflows', `${name}.yml`)
    expect(spawnSync(actionlint ?? '', [file], { encoding: 'utf8' })).toMatchObject({ status: 0, stdout: '' })
  },
)
