import type { Mutant } from '../mutant.ts'

/** The rules of docs/internals/protocol.md that the list `protocol` takes out. */
export const rules = [
  ...['R1', 'R2', 'R3', 'R4', 'R5', 'R6', 'R7', 'R8', 'R9'],
  ...['R10', 'R11', 'R12', 'R13', 'R14', 'R15', 'R16', 'R17'],
  ...['R18', 'R19', 'R20', 'R21', 'R22', 'R29', 'R30', 'R31', 'R32', 'R33', 'R34', 'R35', 'R36', 'R37'],
  'R39',
  ...['C1', 'C2', 'C3', 'C6', 'C7', 'H2', 'H7', 'H11'],
] as const

export type Rule = `${'R' | 'C' | 'H'}${number}`

/** A mutant of the commit protocol. */
export interface ProtocolMutant extends Mutant {
  /** The rule that its fault breaks. */
  readonly rule: Rule
}
