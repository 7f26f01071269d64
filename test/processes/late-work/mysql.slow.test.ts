import { afterAll, describe } from 'vitest'
import { isInstalled } from '../../../infra/servers/fixture.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { testEdges } from './edges.ts'
import { testMatrix } from './matrix.ts'
import { startSystem } from './system.ts'

const end = new AsyncDisposableStack()
afterAll(() => end.disposeAsync())
end.use(collectWarnings())
const kind = (['MySQL', 'MariaDB'] as const).find(isInstalled)
const system = kind && (await startSystem(end, kind))

describe.skipIf(system === undefined)(`on ${kind}`, () => {
  if (system === undefined) return
  testMatrix(system)
  testEdges(system)
})
