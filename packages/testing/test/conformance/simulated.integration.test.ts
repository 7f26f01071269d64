import { describe, test } from 'vitest'
import { simulatedHarness } from './simulated.ts'
import { describeTested } from './tested-resources.ts'

describeTested('simulated', simulatedHarness, { describe, test })
