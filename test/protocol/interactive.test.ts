import { interactiveOnes, loneOnes, oneWriters, shortPaths } from './scenarios.ts'
import { testEach } from './test-scenarios.ts'

testEach([...interactiveOnes, ...shortPaths, ...loneOnes, ...oneWriters])
