import type { Observation } from '../findings/observation.ts'
import type { Markup } from '../markup.ts'
import type { Offer } from './actions.ts'
import type { RunCommand } from './run-command.ts'

/** What a page needs to show one subject. */
export interface SubjectOptions {
  readonly run: RunCommand
  /** Name of the group. */
  readonly group: string
  readonly observed: Observation
  readonly query: URLSearchParams
  /** The ticket for the page's forms. Undefined if no operator command can be sent. */
  readonly ticket: string | undefined
  /** The result of the command that was sent from this page. */
  readonly result: Markup | undefined
}

/** What is known of a subject, and the commands that can work on it. */
export interface SubjectView {
  readonly body: Markup
  readonly offers?: readonly Offer[]
  /** Follows the commands, because it can be long. */
  readonly history?: Markup
}
