import { describeRefusals } from './suite.ts'

describeRefusals('postgres', ['pg'], 20)
