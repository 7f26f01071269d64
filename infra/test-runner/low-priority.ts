/**
 * For tests that only compute, in simulated time: those beside them, which wait for real servers with real time-outs,
 * get the processor first.
 */
import { setPriority } from 'node:os'

setPriority(5) // a third of the share of the others, so that it still gets on beside servers that never rest
