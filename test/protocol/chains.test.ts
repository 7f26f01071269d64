import { chains } from './scenarios.ts'
import { testEach } from './test-scenarios.ts'

testEach(chains)
