import { parse, stringify } from 'yaml'
import { deployed, filesIn } from './files.ts'

type Labels = Readonly<Record<string, string>>

export interface Container {
  readonly command: readonly [program: string, ...args: string[]]
  readonly env: readonly { readonly name: string; readonly value?: string; readonly valueFrom?: object }[]
  readonly ports: readonly object[]
  readonly volumeMounts: readonly object[]
  readonly startupProbe: Probe
  readonly livenessProbe: Probe
  readonly readinessProbe: Probe
}

export interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string }
}

interface Claim {
  readonly metadata: { readonly name: string }
  readonly spec: { readonly resources: { readonly requests: { readonly storage: string } } }
}

/** The objects of the chart by their kinds, as far as tests look into them. */
export interface Chart {
  readonly StatefulSet: {
    readonly spec: {
      readonly replicas: number
      readonly selector: { readonly matchLabels: Labels }
      readonly template: {
        readonly metadata: { readonly labels: Labels }
        readonly spec: {
          readonly terminationGracePeriodSeconds: number
          readonly securityContext: { readonly runAsUser: number; readonly runAsGroup: number }
          readonly initContainers: readonly [Container]
          readonly containers: readonly [Container]
          readonly volumes: readonly object[]
        }
      }
      readonly volumeClaimTemplates: readonly [Claim]
    }
  }
  readonly PodDisruptionBudget: { readonly spec: object }
  readonly Service: { readonly spec: { readonly ports: readonly object[] } }
}

const functions: Readonly<Record<string, (...args: never[]) => string>> = {
  quote: (value: string) => JSON.stringify(value),
  toYaml: (value: unknown) => stringify(value).trimEnd(),
  nindent: (columns: number, text: string) => `\n${text.replaceAll(/^/gm, ' '.repeat(columns))}`,
}

/**
 * Renders the subset of Helm templates that the chart may use: values by their paths, `with`, and the functions above.
 * @throws Error for anything else, which only Helm could render.
 */
function render(template: string, root: object): string {
  const dots: unknown[] = [root] // `with` puts another one on top, and an empty one leaves its block out
  const isShown = (): boolean => dots.every((dot) => !isEmpty(dot))
  let text = ''
  let end = 0
  for (const { 0: whole, 1: trimming, 2: plain, index } of template.matchAll(
    /\s*\{\{- (.*?) ?\}\}|\{\{ ?(.*?) ?\}\}/g,
  )) {
    if (isShown()) text += template.slice(end, index)
    end = index + whole.length
    const directive = trimming ?? plain ?? ''
    if (directive === 'end') dots.pop()
    else if (directive.startsWith('with ')) dots.push(isShown() ? evaluate(directive.slice(5), dots.at(-1)) : undefined)
    else if (isShown()) text += String(evaluate(directive, dots.at(-1)))
  }
  return text + template.slice(end)
}

function isEmpty(value: unknown): boolean {
  return !value || (typeof value === 'object' && Object.keys(value).length === 0)
}

function evaluate(expression: string, dot: unknown): unknown {
  return expression.split(' | ').reduce<unknown>((piped, stage, index) => {
    const [first = '', ...rest] = stage.split(' ')
    const call = functions[first]
    const args = (call ? rest : [first, ...rest]).map((word) => read(word, dot))
    if (call) return call(...([...args, ...(index > 0 ? [piped] : [])] as never[]))
    if (index > 0 || args.length !== 1)
      throw new Error(`The chart contains {{ ${expression} }}, which only Helm can render.`)
    return args[0]
  }, undefined)
}

function read(word: string, dot: unknown): unknown {
  if (/^\d+$/.test(word)) return Number(word)
  if (!/^\.[\w.]*$/.test(word)) throw new Error(`The chart contains ${word}, which only Helm can render.`)
  const steps = word.split('.').filter(Boolean)
  return steps.reduce<unknown>((value, step) => {
    const found = Object.entries(value ?? {}).find(([name]) => name === step)
    if (found === undefined) throw new Error(`The chart refers to ${word}, and there is no ${step}.`)
    return found[1]
  }, dot)
}

/** The chart for the release `verdict`, with these values beside those of values.yaml. */
export function chart(values: object): Chart {
  const root = { Release: { Name: 'verdict' }, Values: { ...parse(deployed('helm/values.yaml')), ...values } }
  const objects = filesIn('helm/templates').map((file) => parse(render(deployed(`helm/templates/${file}`), root)))
  return Object.fromEntries(objects.map((object) => [object.kind, object])) as unknown as Chart
}
