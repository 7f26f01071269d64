import { describe } from 'vitest'
import { mysqlPrograms } from '../../../infra/servers/mysql.ts'
import { describeMysql } from '../../../packages/testing/test/conformance/mysql-suite.ts'

// The oldest version that is allowed, and one of the next series with long support.

describe.each(['8.0.30', '8.4.2'])('MySQL %s', (version) => describeMysql('mysql', mysqlPrograms(version)))
