import { afterAll } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { testMatrix } from './matrix.ts'
import { startSystem } from './system.ts'

const end = new AsyncDisposableStack()
afterAll(() => end.disposeAsync())
end.use(collectWarnings())

testMatrix(await startSystem(end, 'PostgreSQL'))
