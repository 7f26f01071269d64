import { mysqlPrograms } from '../../../../infra/servers/mysql.ts'
import { describeMysql } from './mysql-suite.ts'

describeMysql('mysql', mysqlPrograms())
