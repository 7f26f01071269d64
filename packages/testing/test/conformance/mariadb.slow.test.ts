import { mariaDbPrograms } from '../../../../infra/servers/mysql.ts'
import { describeMysql } from './mysql-suite.ts'

describeMysql('mariadb', mariaDbPrograms())
