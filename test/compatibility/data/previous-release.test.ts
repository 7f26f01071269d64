import { describeMixedGroup } from './mixed-group-suite.ts'
import { previousVersion } from './released-sources.ts'

describeMixedGroup(previousVersion)
