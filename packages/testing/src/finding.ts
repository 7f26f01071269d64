/** What `crashTest` or `rehearse` has found. */
export interface Finding {
  /** What went wrong. */
  readonly sentence: string
  /** What to do about it. */
  readonly remedy: string
  /** Details of what was observed. */
  readonly seen?: string
}

/** Returns the line of a report for one crash point or scene. */
export function reportLine(name: string, finding: Finding | undefined, isAccepted = false): string {
  if (finding === undefined) return `  ok        ${name}`
  return `  ${(isAccepted ? 'accepted' : 'WRONG').padEnd(8)}  ${name}: ${finding.sentence}`
}

/** Returns the message of a failed `assert()`: each finding with its remedy, and then the whole report. */
export function failureMessage(findings: readonly Finding[], report: string): string {
  const messages = findings.map(({ sentence, remedy, seen }) =>
    [sentence, indented(remedy), ...(seen === undefined ? [] : [indented(`Seen: ${seen}`)])].join('\n'),
  )
  return [...messages, '', report].join('\n')
}

function indented(text: string): string {
  return text.replace(/^/gm, '  ')
}
