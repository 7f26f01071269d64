import { afterAll } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { testEdges } from './edges.ts'
import { testMatrix } from './matrix.ts'
import { testMiddleware } from './middleware.ts'
import { startSystem } from './system.ts'

const end = new AsyncDisposableStack()
afterAll(() => end.disposeAsync())
end.use(collectWarnings())
const system = await startSystem(end, 'PostgreSQL')

testMatrix(system, 3)
testEdges(system)
testMiddleware(system)
