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
  '/settings': 'Settings',
  '/checks': 'Health checks',
} as const

export interface Page {
  readonly title: string
  /** The menu item that the page belongs to, if any. */
  readonly at?: keyof typeof menuItems
  /**
   * When the page is read again: with each observation, after a pause because it sends its own requests, or only on a
   * reload. `never` is for a text that does not age.
   * @default 'often'
   */
  readonly refresh?: 'often' | 'slowly' | 'on-reload' | 'never'
  /** A `main` element, which the browser keeps up to date. */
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
export function pathOf({ kind, name, only }: Subject): string {
  return `${kind}?${new URLSearchParams({ name, ...only }).toString()}`
}

/**
 * Writes a whole page. It is complete without its script, which keeps it up to date, and writes into `spoken` what a
 * screen reader reads out.
 * @param state the line with the state of the group
 * @param live the query of `/live` that reads the page again
 */
export function writePage({ title, at, main, refresh }: Page, state: Markup, live: URLSearchParams): string {
  const isFixed = refresh === 'on-reload' || refresh === 'never'
  const links = Object.entries(menuItems).map(
    ([path, name]) => markup`<a href=".${path}"${path === at && markup` aria-current="page"`}>${name}</a>`,
  )
  return markup`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>${title} – Verdict</title>
<meta name="viewport" content="width=device-width, initial-scale=1"><meta name="color-scheme" content="light dark">
<link rel="icon" href="data:,"><link rel="stylesheet" href="console.css"><script type="module" src="live.js"></script></head>
<body${!isFixed && markup` data-live="${live.toString()}"`}><header><b>Verdict</b><nav aria-label="Pages">${links}</nav>
<form action="search" role="search" aria-label="All transactions"><input type="search" name="q" required aria-label="Transaction id or label" placeholder="Transaction id or label" spellcheck="false"><button>Search</button></form></header>
<p id="paused" hidden>These rows keep their order while the pointer is on them.</p>
<div id="top">${state}
<p id="lost" role="alert" hidden>The console has stopped, or the connection to it was lost. This page is out of date. Start <code>verdict console</code> again, and open its link.</p>
${refresh !== 'never' && markup`<p id="old" hidden>This page shows the state of <span></span> ago. ${isFixed ? 'Reload it to see the current state.' : 'It is waiting for an update.'}</p>`}</div>
<p id="spoken" role="status" class="unseen"></p>
${main}</body></html>`.text
}
