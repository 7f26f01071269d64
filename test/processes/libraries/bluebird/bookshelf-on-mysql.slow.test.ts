import { test } from 'vitest'
import { isAvailable } from '../../differential/database.ts'
import { expectSeparateModels, startShop } from './shop.ts'

test.runIf(isAvailable('mariadb'))('Bookshelf keeps the queries of overlapping requests apart', async () => {
  await using end = new AsyncDisposableStack()
  await expectSeparateModels(await startShop(end, 'mariadb'))
})
