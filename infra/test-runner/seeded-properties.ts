/**
 * Each run of the tests draws the same examples, so that a failure is caused by the change and not by chance. SEED
 * draws others.
 */
import * as fc from 'fast-check'

fc.configureGlobal({ seed: Number(process.env['SEED'] ?? 1), endOnFailure: process.env['NO_SHRINKING'] !== undefined })
