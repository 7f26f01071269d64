import { readFileSync, writeFileSync } from 'node:fs'
import type { Figures } from './comparison.ts'

const path = new URL('figures.json', import.meta.url)

/** Returns the recorded figures, by the command that prints them. */
export function readFigures(): ReadonlyMap<string, Figures> {
  return new Map(Object.entries(JSON.parse(readFileSync(path, 'utf8')) as Readonly<Record<string, Figures>>))
}

/** Replaces recorded figures. */
export function writeFigures(measured: ReadonlyMap<string, Figures>): void {
  const figures = [...readFigures()].map(([command, before]) => {
    const { raft, paxos } = measured.get(command) ?? before
    return [command, { raft, paxos }] as const
  })
  writeFileSync(path, `${JSON.stringify(Object.fromEntries(figures), null, 2)}\n`)
}
