export type { WaitForCommits } from 'verdict/protocol'
