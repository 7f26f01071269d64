// A process that runs each program that it receives, and never loads Verdict.
import type { Program } from './program.ts'
import { type Run, runProgram } from './run-program.ts'

async function run(program: Program): Promise<Run> {
  const stored: string[] = []
  const imports = await runProgram(program, {
    transaction: (callback) => callback(),
    outside: (work) => work(),
    insert: async (row) => stored.push(row),
  })
  return { imports, stored }
}

process.on('message', (program: Program) => void run(program).then((result) => process.send?.(result)))
