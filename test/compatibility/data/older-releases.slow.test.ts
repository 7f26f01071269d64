import { describeMixedGroup } from './mixed-group-suite.ts'
import { previousVersion, versionsWithServers } from './released-sources.ts'

for (const version of versionsWithServers) if (version !== previousVersion) describeMixedGroup(version)
