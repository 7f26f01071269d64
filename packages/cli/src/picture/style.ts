/**
 * The rules of a picture's classes, for the style sheet of a page that has `--ink`, `--soft`, `--paper`, `--line`,
 * `--act`, `--wait` and `--well`.
 */
export const pictureStyle = `
.picture { display: block; max-width: none; font: 12.5px system-ui, -apple-system, "Segoe UI", Inter, sans-serif; fill: var(--ink); }
.picture text { paint-order: stroke; stroke: var(--paper); stroke-width: 4px; stroke-linejoin: round; }
.picture .name { text-anchor: middle; font-size: 13px; font-weight: 550; }
.picture tspan { fill: var(--soft); font-weight: 400; }
.picture .time { text-anchor: end; fill: var(--soft); font-variant-numeric: tabular-nums; }
.picture .pause { fill: var(--soft); font-style: italic; }
.picture .end { text-anchor: end; }
.picture .lane { stroke: var(--line); stroke-width: 1.5; }
.picture .locks { fill: var(--wait); fill-opacity: 0.35; }
.picture .arrow { fill: none; stroke: var(--soft); stroke-width: 1.4; }
.picture .arrow.lost { stroke-dasharray: 3 4; }
.picture .tip, .picture .flush, .picture .wait, .picture circle { fill: var(--soft); }
.picture .good .arrow, .picture line.decided { stroke: var(--well); }
.picture .good .tip, .picture text.decided { fill: var(--well); }
.picture .bad .arrow, .picture .bad line.decided { stroke: var(--act); }
.picture .bad .tip, .picture .bad text.decided, .picture text.lost, .picture circle.died { fill: var(--act); }
.picture text.lost { text-anchor: middle; }
.picture line.decided { stroke-width: 1.5; }
.picture text.decided { font-weight: 600; }
`

/** The colours of a file that stands alone. */
export const fileColours = `
.picture { --paper: #fbfbfa; --line: #d4d4d0; --ink: #1a1b1e; --soft: #65676d; --act: #c2352b; --wait: #9a6200; --well: #2b7a4b; background: var(--paper); }
@media (prefers-color-scheme: dark) {
  .picture { --paper: #131416; --line: #3b3f45; --ink: #ececea; --soft: #9a9da5; --act: #ff7a6b; --wait: #e9b04a; --well: #6bc48d; }
}`
