import type { Subject } from '../findings/finding.ts'
import { type Markup, markup } from '../markup.ts'

/** The menu items, by path. */
const menuItems = {
  '/': 'Overview',
  '/service': 'Services',
  '/transaction': 'Transactions',
  '/calls': 'Deferred calls',
  '/schedules': 'Schedules',
  '/locks': 'Locks',
  '/checks': 'Health checks',
} as const

export interface Page {
  readonly title: string
  /** The menu item that the page belongs to, if any. */
  readonly at?: keyof typeof menuItems
  /**
   * A `main` element. The browser keeps the element with `data-live` up to date, and sends the value of that attribute
   * as the query of `/live`.
   */
  readonly main: Markup
}

/** Writes a text, in which commands stand between backticks. */
export function writeText(text: string): readonly Markup[] {
  return text.split('`').map((part, index) => (index % 2 === 0 ? markup`${part}` : markup`<code>${part}</code>`))
}

/**
 * The address of the page that shows a subject. Like every address in a page it is relative, so that no page contains
 * the secret path.
 */
export function pathOf({ kind, name }: Subject): string {
  return `${kind}?name=${encodeURIComponent(name)}`
}

/**
 * Writes a whole page. It is complete without its script, which keeps it up to date, and writes into `spoken` what a
 * screen reader reads out.
 */
export function writePage({ title, at, main }: Page): string {
  const links = Object.entries(menuItems).map(
    ([path, name]) => markup`<a href=".${path}"${path === at && markup` aria-current="page"`}>${name}</a>`,
  )
  return markup`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>${title} – Verdict</title>
<meta name="viewport" content="width=device-width, initial-scale=1"><meta name="color-scheme" content="light dark">
<link rel="icon" href="data:,"><link rel="stylesheet" href="console.css"><script type="module" src="live.js"></script></head>
<body><header><b>Verdict</b><nav aria-label="Pages">${links}</nav>
<form action="search" role="search" aria-label="All transactions"><input type="search" name="q" required aria-label="Transaction id or label" placeholder="Transaction id or label" spellcheck="false"><button>Search</button></form></header>
<p id="lost" role="alert" hidden>The console has stopped, or the connection to it was lost. This page is out of date. Start <code>verdict console</code> again, and open its link.</p>
<p id="spoken" role="status" class="unseen"></p>
${main}</body></html>`.text
}
