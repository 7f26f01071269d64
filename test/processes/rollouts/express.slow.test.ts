import { test } from 'vitest'
import { checkReleases } from './deployment.ts'

test('Express: a slow start, a preview, a shutdown and a lost database leave the calls to a working instance', () =>
  checkReleases('Express'))
