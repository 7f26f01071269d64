import { execFile } from 'node:child_process'
import { groupName } from '@verdict/protocol'
import { systemRandom } from '@verdict/runtime'
import { cleanEnvironment, startOptions } from '../../../infra/servers/process.ts'
import { leaderStatus } from '../../../packages/admin/src/requests/group.ts'
import type { CheckFinding } from '../../../packages/cli/src/findings/check.ts'
import { runProgram } from '../../../packages/cli/src/program.ts'
import { withGroupClient } from '../../../packages/cli/src/requests/connection.ts'
import { requestDetails } from '../../../packages/cli/src/requests/instances.ts'
import { version } from '../../../packages/cli/src/version.ts'
import { type ConsoleLogin, logIn } from '../../../packages/cli/test/console-login.ts'
import type { Ended } from '../../../packages/cli/test/replica/replica.ts'
import { verdictProgram } from './console-process.ts'

/** A finding as a tool shows it. */
export interface Shown {
  readonly key: string
  readonly level: string
  /** What is wrong, followed by what to do. */
  readonly text: string
}

export const toolNames = ['status', 'doctor', 'console'] as const

export type ToolName = (typeof toolNames)[number]

/** The command line and the console, as an operator uses them. */
export class OperatorTools {
  readonly #natsUrl: string
  readonly #link: string
  #login: Promise<ConsoleLogin> | undefined

  constructor(natsUrl: string, consoleLink: string) {
    this.#natsUrl = natsUrl
    this.#link = consoleLink
  }

  /** Runs a command in this process, which costs little and lets several commands run at the same time. */
  async run(...args: readonly string[]): Promise<Ended> {
    const output = { out: '', err: '' }
    const write = (stream: 'out' | 'err') => (text: string) => {
      output[stream] += text
    }
    const code = await runProgram([...args, '--servers', this.#natsUrl, '--owner', 'ops'], version, {
      terminal: { out: write('out'), err: write('err'), paint: (_, text) => text },
      wallMs: () => Date.now(),
      random: systemRandom,
      withGroupClient,
    })
    return { code, ...output }
  }

  /** Runs a command as a process. */
  runProcess(...args: readonly string[]): Promise<Ended> {
    const { promise, resolve } = Promise.withResolvers<Ended>()
    const env = cleanEnvironment({ VERDICT_NATS_URL: this.#natsUrl, VERDICT_OWNER: 'ops' })
    const child = execFile(process.execPath, [...startOptions, verdictProgram, ...args], { env }, (_, out, err) =>
      resolve({ code: child.exitCode, out, err }),
    )
    return promise
  }

  /** The findings that a tool shows now. Empty if all is well. */
  async findings(tool: ToolName): Promise<readonly Shown[]> {
    if (tool === 'console') return findingsOfPage(await this.page('/'))
    const { out, err } = await this.run(tool, '--json')
    if (out === '') return [{ key: 'no output', level: 'wait', text: err }]
    const { findings } = JSON.parse(out) as { readonly findings: readonly CheckFinding[] }
    return findings.map(({ key, level, finding, cure }) => ({ key, level, text: `${finding} ${cure}` }))
  }

  /** How many transactions clients have reported as aborted with this code. */
  reportedAborts(code: string): Promise<number> {
    const options = { servers: this.#natsUrl, namespace: 'verdict', owner: 'ops', timeout: 10 }
    return withGroupClient(options, async (client) => {
      const { activity } = await requestDetails(client, await leaderStatus(client, groupName('main')))
      return activity?.total.aborts.find((aborts) => aborts.code === code)?.count ?? 0
    })
  }

  /** The HTML of a page of the console. */
  async page(path: string): Promise<string> {
    this.#login ??= logIn(this.#link)
    const { cookie, urlOf } = await this.#login
    const response = await fetch(urlOf(path), { headers: { cookie } })
    return response.text()
  }
}

/** The first finding is the heading of the page, and the others are collapsed below it. */
function findingsOfPage(html: string): readonly Shown[] {
  const first = /<main [^>]*data-level="(?<level>\w+)" data-key="(?<key>[^"]*)"[^>]*>(?<body>.*?)<\/section>/s.exec(
    html,
  )
  if (first === null) throw new Error(`The page has no finding: ${html}`)
  const others = html.matchAll(
    /<details class="also" id="(?<key>[^"]*)" data-level="(?<level>\w+)">(?<body>.*?)<\/details>/gs,
  )
  return [first, ...others]
    .map(({ groups: { key = '', level = '', body = '' } = {} }) => ({ key, level, text: textOf(body) }))
    .filter(({ level }) => level !== 'well' && level !== 'notice')
}

function textOf(html: string): string {
  return html
    .replaceAll(/<[^>]*>/g, ' ')
    .replaceAll(/&#(\d+);/g, (_, code: string) => String.fromCodePoint(Number(code)))
    .replaceAll(/\s+/g, ' ')
}
