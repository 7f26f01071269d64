import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { saveGroup } from '../src/commands/backup.ts'
import { verdict } from './replica/replica.ts'

describe('saveGroup refuses', () => {
  let home: string
  const within = (name: string): string => join(home, name)
  const replica = () => ({ dataFolder: within('n1'), groupFile: within('manifest.json') })

  beforeAll(async () => {
    home = await mkdtemp(join(tmpdir(), 'verdict-save-'))
    await verdict('group', 'init', '--name', 'main', '--replicas', 'n1', '--folder', home)
  })
  afterAll(() => rm(home, { recursive: true, force: true }))

  test('a replica that has no data of its group yet', async () => {
    await expect(saveGroup(replica(), within('backup'))).rejects.toThrow(
      'n1 has not received any data from its group yet',
    )
    expect(existsSync(within('backup'))).toBe(false)
  })

  test("a folder that is not a replica's data folder", async () => {
    const saving = saveGroup({ ...replica(), dataFolder: home }, `${home}-backup`)
    await expect(saving).rejects.toThrow(`${home} does not contain a replica's store. Pass the data folder`)
  })

  test('a target that is inside the data folder or not writable', async () => {
    await expect(saveGroup(replica(), within('n1/backup'))).rejects.toThrow('would be lost with it')
    await expect(saveGroup(replica(), within('manifest.json/x'))).rejects.toThrow('Cannot create a backup in')
  })
})
