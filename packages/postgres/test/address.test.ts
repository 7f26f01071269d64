import { participantName } from '@verdict/protocol'
import pg from 'pg'
import { expect, test } from 'vitest'
import { unreached } from '../src/connection/address.ts'
import { type PostgresOptions, postgres } from '../src/index.ts'

test.each(['pa#ss', 'pa/ss', 'pa?ss', '12#ss', '12/ss', 'p@a/ss', 'pa:/ss', '%2/ss'])(
  'the error for the password %s advises percent-encoding, and does not contain the password',
  async (password) => {
    const resource = postgres({ connectionString: `postgres://shop:${password}@127.0.0.1:1/shop` })
    const error = await resource.start({ participant: participantName('payments') }).catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({ code: 'resource-unfit', message: expect.stringContaining('%23 for #') })
    expect(String(error)).not.toContain('ss@')
  },
)

test.each([
  'postgres://shop:secret@127.0.0.1:1/shop',
  'postgres://127.0.0.1:1/shop?application_name=a@b/c',
  'postgres://shop:secret@127.0.0.1:1/my@shop',
  'postgres://shop:secret@%2Fnowhere/shop',
  'postgres://shop:secret@/shop?host=127.0.0.1&port=1',
  'postgres://shop:pa%23ss@127.0.0.1:1/shop',
  ' postgres://shop:secret@127.0.0.1:1/shop',
  '"postgres://shop:secret@127.0.0.1:1/shop"\r\n',
])('%s can be read, and no server is there', async (connectionString) => {
  const started = postgres({ connectionString }).start({ participant: participantName('payments') })
  await expect(started).rejects.toThrow(/(ECONNREFUSED|ENOENT).*Check that the server is running/)
})

test.each([
  [{ connectionString: ' ' }, 'connectionString is empty'],
  [{ host: undefined, user: undefined, password: 'secret' }, 'host is undefined'],
])("an address without any name is refused, and does not lead to this machine's database", async (options, found) => {
  const started = postgres(options).start({ participant: participantName('payments') })
  await expect(started).rejects.toThrow(`No database is named: ${found}`)
})

test.each([
  [{ host: 'postgres://shop:secret@127.0.0.1/shop' }, 'host is a URL'],
  [{ host: 'shop:secret@127.0.0.1' }, 'host is a URL'],
  [{ host: '127.0.0.1', password: 123456 as never }, 'password is a number'],
  [
    { host: ' "127.0.0.1"\n', port: 1, user: 'shop', password: 'secret' },
    'Check that the server is running and that host and port',
  ],
])('the error for %j names the cause, and no part of the password', async (options, found) => {
  const error = await postgres(options)
    .start({ participant: participantName('payments') })
    .catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ code: 'resource-unfit', message: expect.stringContaining(found) })
  expect(String(error)).not.toMatch(/secret|123456/)
})

test('a pool names the database unless an address is given beside it', async () => {
  const start = (options: PostgresOptions) => postgres(options).start({ participant: participantName('payments') })
  const pool = new pg.Pool({ host: '127.0.0.1', port: 1, user: 'shop', password: 'secret', max: 3 })
  await expect(start({ pool })).rejects.toThrow(/ECONNREFUSED 127.0.0.1:1\b.*host and port/)
  const connectionString = 'postgres://shop:secret@127.0.0.1:2/shop'
  await expect(start({ pool, connectionString })).rejects.toThrow(/ECONNREFUSED 127.0.0.1:2\b.*connectionString/)
  const unnamed = new pg.Pool({ connectionString: undefined })
  await expect(start({ pool: unnamed })).rejects.toThrow('Is DATABASE_URL set for this process?')
})

test('an object with an address is a list of options, though it has a database under another name', () => {
  const options = { connectionString: 'postgres://127.0.0.1:1/shop', orders: new pg.Pool() }
  expect(() => postgres(options as PostgresOptions)).toThrow('postgres has no option orders')
})

test.each([
  ['ERR_TLS_CERT_ALTNAME_INVALID', "Hostname/IP does not match certificate's altnames", 'Use a host name'],
  ['CERT_HAS_EXPIRED', 'certificate has expired', 'Renew'],
  ['ENOENT', "ENOENT: no such file or directory, open '/etc/certificate.pem'", 'Correct the path'],
])('the advice for %s does not ask for another CA', (code, message, advice) => {
  const error = unreached(Object.assign(new Error(message), { code }), { connectionString: 'postgres://db/shop' })
  expect(error.message).toContain(advice)
  expect(error.message).not.toContain('sslrootcert')
})
