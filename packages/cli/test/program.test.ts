import { expect, test } from 'vitest'
import { FakeGroup } from './fake-group.ts'

test.each([
  ['nothing', []],
  ['an unknown command', ['transactions']],
  ['an unknown option', ['status', '--verbose']],
  ['a missing option', ['group', 'init', '--name', 'main', '--replicas', 'n1']],
  ['a list without a word which', ['txn', 'list']],
  ['a timeout that is none', ['status', '--timeout', 'soon']],
  ['a group that cannot be one', ['status', '--group', 'main.eu']],
  ['no minutes', ['group', 'init', '--name', 'm', '--replicas', 'n1', '--folder', 'x', '--retention-minutes', '-1']],
  [
    'too few minutes',
    ['group', 'init', '--name', 'm', '--replicas', 'n1', '--folder', 'x', '--retention-minutes', '.1'],
  ],
  ['an even number of replicas', ['group', 'init', '--name', 'main', '--replicas', 'n1,n2', '--folder', 'never-made']],
  ['tables of a version that is none', ['postgres', 'schema', '--from', '99']],
  ['a manifest that is not there', ['status', '--manifest', 'never-made.json']],
])('%s on the command line exits with 2, and writes only to stderr', async (_, args) => {
  const { code, out, err } = await new FakeGroup({ leader: 'n1' }).run(...args)
  expect({ code, out }).toEqual({ code: 2, out: '' })
  expect(err).not.toBe('')
})

const id = 'main_ct7ikp4z5ebxm_aaaaaae_checkout_kbs2hzn5wd3f6kq4x7u3a'

test.each([
  ['a command', ['txn', 'shwo', id], 'Did you mean show?'],
  ['an unlike command', ['transaction', 'show', id], 'See `verdict --help`.'],
  ['an option', ['status', '--manifst', 'x'], 'Did you mean --manifest?'],
  ['a name without its option', ['status', 'main'], 'See `verdict status --help`.'],
  ['no operator', ['txn', 'abort', id, '--because', 'x', '--yes'], 'Add --by NAME.'],
  ['neither --by nor --because', ['store', 'moved', 'payments', '--yes'], 'Add --by NAME --because TEXT.'],
  ["an editor's dash", ['txn', 'abort', id, '–by', 'alice'], '–by begins with a typographic dash'],
  [
    'an unknown algorithm',
    ['group', 'init', '--name', 'm', '--replicas', 'n1', '--folder', 'never-made', '--consensus', 'zab'],
    "'zab' is invalid. Expected raft or paxos.",
  ],
  ['a manifest elsewhere', ['status', '--manifest', 'nope.json'], 'Pass the manifest.json that'],
])('%s on the command line is reported with a hint', async (_, args, hint) => {
  const { code, err } = await new FakeGroup({ leader: 'n1' }).run(...args)
  expect(code).toBe(2)
  expect(err).toContain(hint)
})

test('help and version are printed to stdout', async () => {
  const help = await new FakeGroup().run('status', '--help')
  expect(help).toMatchObject({ code: 0, err: '', out: expect.stringContaining('--manifest <file>') })
  expect(await new FakeGroup().run('help', 'status')).toEqual(help)
  const deep = await new FakeGroup().run('setting', 'set', '--help')
  expect(await new FakeGroup().run('help', 'setting', 'set')).toEqual(deep)
  expect(deep.out).toContain('--expect')
  expect(await new FakeGroup().run('help', 'settin')).toMatchObject({
    code: 2,
    err: expect.stringContaining('no command'),
  })
  expect(await new FakeGroup().run('--version')).toEqual({ code: 0, err: '', out: '1.2.3\n' })
})

test('verdict mysql schema prints the SQL to stdout, with the privileges of a user', async () => {
  const { code, out, err } = await new FakeGroup().run('mysql', 'schema', '--user', `o'neill@10.%`)
  expect({ code, err }).toEqual({ code: 0, err: '' })
  expect(out).toMatch(
    /^create table if not exists verdict_branch .*;\n\ngrant .* on verdict_store to 'o''neill'@'10\.%';\n/s,
  )
})

test('verdict postgres schema prints the SQL to stdout, with the privileges of a role', async () => {
  const { code, out, err } = await new FakeGroup().run('postgres', 'schema', '--role', 'pay"ments')
  expect({ code, err }).toEqual({ code: 0, err: '' })
  expect(out).toMatch(/^create schema verdict;\n.*;\ngrant usage on schema verdict to "pay""ments";\n/s)
  expect((await new FakeGroup().run('postgres', 'schema', '--from', '3')).out).toMatch(
    /^do \$repair\$.*end \$repair\$;\ndo [^;]*create table verdict\.call /s,
  )
})
