import { describe } from 'vitest'
import { isInstalled } from '../../../infra/servers/fixture.ts'
import { describeAttempts } from './attempt-rules.ts'
import { onMysql } from './stores.ts'

describe.runIf(isInstalled('MySQL'))('on MySQL', () => describeAttempts(onMysql('MySQL')))
