import { expect, test } from 'vitest'
import { argumentsOfVerdict, compose, type Environment, image } from './files.ts'

const { environment: ofImage, instructions } = image()
const secret = { VERDICT_SECRET: 'secret' }
const ofServer = compose(secret).services.n1.environment
const ofReplica = compose({}, 'compose.replicas.yaml').services.n1.environment

test.each<[what: string, chosen: string, variables: Environment, options: readonly string[]]>([
  ['the variables of compose.yaml', 'server', ofServer, []],
  ['a secret and options', 'server', secret, ['--peers', 'a, b, c', '--name=a']],
  ['a secret, and empty variables of a replica', 'server', { ...secret, VERDICT_REPLICA: '', VERDICT_CONFIG: '' }, []],
  ['peers, whose secret was forgotten', 'server', { VERDICT_PEERS: 'a,b,c' }, []],
  ['the variables of compose.replicas.yaml', 'replica', ofReplica, []],
  ['the variables of a replica, and a secret', 'replica', { ...ofServer, ...ofReplica }, []],
  ['the variables of a replica, and options', 'replica', ofReplica, ['--log-level', 'debug']],
  ['a configuration file, and a secret', 'replica', { ...secret, VERDICT_CONFIG: '/n1.json' }, []],
  ['--replica NAME, and a secret', 'replica', secret, ['--data-folder', '/data/n1', '--replica', 'n1']],
  ['--replica=NAME, and a secret', 'replica', secret, ['--replica=n1']],
  ['--config FILE, and a secret', 'replica', secret, ['--config', '/n1.json']],
  ['--config=FILE, and a secret', 'replica', secret, ['--config=/n1.json']],
  ['no settings', 'replica', {}, []],
])('without a command, a container with %s runs `verdict %s`', (_, chosen, variables, options) => {
  expect(argumentsOfVerdict({ ...ofImage, ...variables }, options)).toEqual([chosen, ...options])
})

test.each(['replica', 'server', 'secret --rotate', 'token * --role operator', '--version', '-V', '--help', '-h'])(
  'a container with the command `%s` passes it to `verdict` unchanged',
  (line) => {
    const command = line.split(' ')
    for (const variables of [ofServer, ofReplica]) expect(argumentsOfVerdict(variables, command)).toEqual(command)
  },
)

test('the image leaves the default command to its entry point', () => {
  expect(JSON.parse(instructions.ENTRYPOINT)).toEqual([expect.stringMatching(/\/entrypoint\.sh$/)])
  expect(instructions).not.toHaveProperty('CMD')
})

test('the health check has no option that older builders refuse', () => {
  expect(instructions.HEALTHCHECK).not.toContain('--start-interval')
})
