import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { runExample } from '../../../infra/examples/example.ts'

/** Runs a project of examples/ on servers that the test has started, and returns what it prints. */
export async function outputOfExample(
  example: string,
  folder: string,
  env: Readonly<Record<string, string>>,
  args: readonly string[] = ['main.ts'],
) {
  const output = new PassThrough()
  const printed = text(output)
  await runExample(example, { folder, env, output, args })
  output.end()
  return printed
}
