import { expect, test } from 'vitest'
import { sources } from './sources.ts'

/**
 * Words that readers would not search for, each with what to write instead. They are also found inside camel-case
 * names.
 */
const replacements: readonly (readonly [word: RegExp, instead: string])[] = [
  [/\baskers?\b/i, 'replyTo, or caller'],
  [/\bgarbled\b/i, 'undecodable'],
  [/\bunheard\b/i, 'no responders'],
  [/\bkeepers?\b/i, 'storing participant'],
  [/\bmend(s|ed|ing)?\b/i, 'fix, or repair'],
  [/\b(judge[sd]?|consult(s|ed)?)\b/i, 'check, or diagnose'],
  [/\boffice\b/i, 'leadership'],
  [/\b(woke|blink)\b/i, 'timer, or grace period'],
  [/\b(nobody|somebody|whoever)\b/i, 'the process or role that you mean'],
  [/\b(is|are|was|were|be) told\b/i, 'receives, or is notified'],
  [/\bfunction of (a|the) transaction\b/i, 'transaction callback'],
]

/** Text that keeps its spelling, because it is released, sent or stored. */
const fixedText = [
  "'function of the transaction'", // an argument of UnawaitedWorkError
  "'Unheard'", // a NATS status header
  /\bkeeper: |\.keeper\b/g, // a field of stored compensations
  /'nobody'|`nobody`|T nobody/g, // the Unix user, and a kind of event in simulated traces
  // Replicas of all releases must store the same text.
  /as long as somebody claims it|or somebody ended its claim|Nobody has seen that/g,
  /an end is told from the others|ends as it is told/g, // titles of conformance rules, by which programs select them
]

/** Data of earlier releases, the public names, and the lists above. */
const fixedFiles = /^test\/compatibility\/data\/|^test\/repository\/(wording|public-names)\./

function findings(text: string): readonly string[] {
  const words = fixedText
    .reduce<string>((rest, fixed) => rest.replaceAll(fixed, ''), text)
    .replaceAll(/([a-z])([A-Z])/g, '$1 $2')
  return replacements.flatMap(([word, instead]) => word.exec(words)?.[0].concat(`: write ${instead}`) ?? [])
}

test('a listed word is found inside a name', () => {
  expect(findings('const isUnheard = true')).toEqual(['Unheard: write no responders'])
})

test('no name, string, comment or test title has a listed word', () => {
  const files = sources('{packages,services,examples,infra,test}/**/*.ts').filter(({ path }) => !fixedFiles.test(path))
  expect(files.flatMap(({ path, text }) => findings(text).map((finding) => `${path}: ${finding}`))).toEqual([])
})

/**
 * Words with one meaning (see the terms in docs/internals/protocol.md), and the files in which a match would have
 * another meaning.
 */
const otherMeanings: readonly { readonly word: RegExp; readonly files: RegExp; readonly instead: string }[] = [
  { word: /\brelayed (call|HTTP|request)|\bowner relays/i, files: /./, instead: 'delegated call' },
  { word: /relay(?!OwnerOf)/i, files: /\/chains?\/|^packages\/http\/|call-chains\.md$/, instead: 'delegation' },
  {
    word: /snapshot(?!Chunk|Reply|Term|ResendMs|PatienceMs|Sent|Failed|Installed|\(|\?)/i,
    files: /^packages\/raft\/(src\/|DESIGN|README)/,
    instead: 'state image',
  },
  { word: /\b(local|branch's own)\ssnapshot|\b(has|keeps)Snapshot/i, files: /./, instead: 'read view' },
  { word: /\bon a snapshot/i, files: /^docs\/operate\//, instead: 'volume snapshot' },
  {
    word: /\belections, (settings(,| and| or) )?services/i,
    files: /^packages\/(?!cli\/)|^docs\/(guides|internals)\//,
    instead: 'instance lists',
  },
]

/** Names that are released, sent or stored: a single word in quotes, and two methods of LogStore. */
const fixedName = /(['`])(relay(s|ed)?|snapshot-?)\1|\b(open|write)Snapshot\b/g

test.each(otherMeanings)('code and pages use the term "$instead"', ({ word, files }) => {
  const found = ['packages/*/src/**/*.{ts,md}', 'packages/*/*.md', 'docs/**/*.md']
    .flatMap((pattern) => sources(pattern))
    .filter(({ path }) => files.test(path))
    .flatMap(({ path, text }) => word.exec(text.replaceAll(fixedName, ''))?.[0].concat(' in ', path) ?? [])
  expect(found).toEqual([])
})
