import { describe, expect, test } from 'vitest'
import { isTimed } from '../../infra/test-runner/test-sets.ts'
import { importsOf, type Source, sources, withoutComments } from './sources.ts'

/** A rule over the text of files: where it applies, what breaks it, and an example that must be found. */
interface Rule {
  readonly rule: string
  readonly files: string
  readonly except?: RegExp
  readonly broken: (source: Source) => boolean
  readonly example: Partial<Source>
}

const typescript = '{packages,services,examples,infra,test}/**/*.ts'
const folders = ['work', 'home', 'root', 'Users'].join('|')
const machinePath = new RegExp(`(?<![\\w.)}])/(${folders})/\\w`)
const unfinished = new RegExp(`\\b(TO${'DO'}|FIX${'ME'})\\b`)
const switchedOff = /@ts-(ignore|nocheck)|(biome|eslint|oxlint)-(ignore|disable)/

const realClock = /\b(performance\.now|Date\.now|systemClock\.nowMs)\(\)/
const boundOnDuration = /expect\(.*(\.now(Ms)?\(\) - |(took|waited|waits|elapsed|stop)Ms|\bms\b).*\.toBeLessThan/

const rules: readonly Rule[] = [
  {
    rule: 'an index is the public list and nothing else',
    files: 'packages/*/src/**/{index,internal}.ts',
    broken: ({ text }) =>
      withoutComments(text)
        .replaceAll(/^export (type )?(\*( as \w+)?|\{[^}]*\})( from '[^']+')?$/gm, '')
        .trim() !== '',
    example: { text: "export * from './bus.ts'\nexport const limit = 1" },
  },
  {
    rule: 'a library writes no log; the command line, and what sets a service up, may',
    files: 'packages/*/src/**/*.ts',
    except: /^packages\/(cli|server|telemetry)\//,
    broken: ({ text }) => importsOf(text).includes('pino') || /\bconsole\.\w+\(/.test(withoutComments(text)),
    example: { text: "console.log('committed')" },
  },
  {
    rule: "a library uses the timers that its timers.ts took when it loaded, not the fake ones of a user's test",
    files: 'packages/*/src/**/*.ts',
    except: /^packages\/(admin|cli|server|telemetry)\/|\/(simulated|crash-kit)\/|\/timers\.ts$/,
    broken: ({ text }) =>
      !importsOf(text).some((from) => from.endsWith('/timers.ts')) &&
      /(?<![.\w'])(set(Timeout|Interval|Immediate)|queueMicrotask|(performance|Date)\.now)\b(?!')/.test(
        withoutComments(text),
      ),
    example: { text: 'setTimeout(resend, 100)' },
  },
  {
    rule: 'only the package context reads the scopes of operations and transactions: other code calls currentContext()',
    files: 'packages/*/src/**/*.ts',
    except: /^packages\/context\/src\/(?!http\/)/,
    broken: ({ text }) => /\b(operation|transaction)Scope\s*\.getStore\b/.test(withoutComments(text)),
    example: { text: 'const operation = operationScope.getStore()' },
  },
  {
    rule: 'the type checker and the linters are not switched off',
    files: typescript,
    broken: ({ text, path }) =>
      switchedOff.test(text) || (text.includes('@ts-expect-error') && !/(^|\/)test\//.test(path)),
    example: { text: `// @ts-${'ignore'}: later` },
  },
  {
    rule: 'comments are wrapped at the width of the formatter',
    files: typescript,
    except: /^test\/compatibility\/programs\/|\/generated\//,
    broken: ({ text }) => /^(?= *(\/\/|\/?\*)).{121}/m.test(text),
    example: { text: `// ${'word '.repeat(24)}` },
  },
  {
    rule: 'nothing is left for later',
    files: '**/*',
    broken: ({ text }) => unfinished.test(text),
    example: { text: `// TO${'DO'}: retry` },
  },
  {
    rule: 'no path of one machine',
    files: '**/*',
    broken: ({ text }) => machinePath.test(text),
    example: { text: `see /${'home'}/alice/notes.md` },
  },
  {
    rule: 'a file is named after the one thing in it',
    files: typescript,
    broken: ({ path }) => /\/(utils?|helpers?|types|common|misc|manager)\.ts$/.test(path),
    example: { path: 'packages/raft/src/utils.ts' },
  },
  {
    rule: 'only a timed test file puts an upper bound on real time',
    files: '{packages/*/test,services/*/test,test}/**/*.ts',
    except: /^test\/compatibility\/programs\//,
    broken: ({ path, text }) => !isTimed(path) && realClock.test(text) && boundOnDuration.test(text),
    example: { text: `expect(performance.now() - sinceMs).to${'BeLessThan'}(100)` },
  },
  {
    rule: 'a test lies where the runner looks for it',
    files: '{packages,services,infra,test}/**/*.{test,spec}.ts',
    broken: ({ path }) => !/^((packages|services)\/[^/]+\/test|test)\/.*\.test\.ts$/.test(path),
    example: { path: 'packages/raft/src/quorum.test.ts' },
  },
]

describe.each(rules)('$rule', ({ files, except, broken, example }) => {
  test('an example of the opposite is found', () => {
    expect(broken({ path: 'packages/raft/src/sample.ts', text: '', ...example })).toBe(true)
  })

  test('every file keeps it', () => {
    const found = sources(files).filter((source) => !except?.test(source.path) && broken(source))
    expect(found.map(({ path }) => path)).toEqual([])
  })
})
