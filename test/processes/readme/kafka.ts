import { execFile, spawn } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { TestRunner } from 'vitest'
import { ended, Guard, lineOf } from '../../../infra/servers/process.ts'
import { condaForgeCommands, installedProgram } from '../../../infra/servers/programs.ts'

/** A server on 127.0.0.1 that speaks Kafka's protocol, and keeps one topic in memory. */
export interface KafkaServer extends AsyncDisposable {
  /** Host and port. */
  readonly broker: string
  /** All messages of the topic, each with its headers as `name=value`. */
  read(): Promise<readonly { readonly value: string; readonly headers: string }[]>
}

/**
 * Starts the mock cluster of librdkafka with its command line, `kcat`. If that is not available, the test is skipped
 * with the reason.
 */
export async function startKafka(topic: string): Promise<KafkaServer> {
  const kcat = kcatProgram()
  const options = ['-X', 'test.mock.num.brokers=1', '-d', 'mock']
  const child = spawn(kcat, ['-P', '-b', 'mock', '-t', topic, ...options], { stdio: ['pipe', 'ignore', 'pipe'] })
  const guard = new Guard('KILL')
  guard.watch(child)
  const [, broker = ''] = await lineOf(child.stderr, /bootstrap\.servers=(127\.0\.0\.1:\d+)/, 'kcat')
  return {
    broker,
    async read() {
      const format = ['-f', '%h %s\\n']
      const { stdout } = await promisify(execFile)(kcat, ['-C', '-e', '-q', '-b', broker, '-t', topic, ...format])
      return [...stdout.matchAll(/^(\S*) (.*)$/gm)].map(([, headers = '', value = '']) => ({ headers, value }))
    },
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL') // after SIGTERM it would wait for its input
      await ended(child)
      guard.release()
    },
  }
}

function kcatProgram(): string {
  let why = 'There is neither kcat nor micromamba on PATH.'
  try {
    const installed = installedProgram('kcat')
    if (installed !== undefined) return installed
    const commands = condaForgeCommands('kafkacat')
    if (commands !== undefined) return join(commands, 'kcat')
  } catch (error) {
    why = `kcat cannot be had: ${String(error)}`
  }
  TestRunner.getCurrentTest()?.context.skip(why)
  throw new Error(why)
}
