// Downloads the servers that many tests need, so that no test has to wait for them. The tests report a server that
// cannot be downloaded.
import { mariaDbPrograms, mysqlPrograms } from './mysql.ts'
import { whyNoNatsServer } from './nats.ts'

if (!process.env['NATS_URL']) whyNoNatsServer()
mariaDbPrograms()
mysqlPrograms()
