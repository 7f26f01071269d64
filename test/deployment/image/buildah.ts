import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Command } from '../../../infra/servers/process.ts'

/**
 * Buildah with a store of its own. It has no network, so it cannot pull an image, and its mounts end with each call.
 */
export class Buildah {
  readonly #command: Command

  constructor(folder: string) {
    const store = ['--root', join(folder, 'store'), '--runroot', join(folder, 'run'), '--storage-driver', 'overlay']
    this.#command = ['buildah', ...store]
  }

  /** Runs one command of buildah, and returns its output. */
  run(...args: readonly string[]): Promise<string> {
    return isolated([...this.#command, ...args])
  }

  /** Copies the files of an image into a new folder, with their owners. */
  async unpack(image: string, folder: string): Promise<void> {
    const container = await this.run('from', '--pull-never', image)
    const script = 'folder=$1; shift; root=$("$@"); cp --archive "$root" "$folder"'
    await isolated(['sh', '-ec', script, 'unpack', folder, ...this.#command, 'mount', container])
  }
}

async function isolated(command: Command): Promise<string> {
  const env = { PATH: process.env['PATH'], BUILDAH_ISOLATION: 'chroot' }
  const { stdout } = await promisify(execFile)('unshare', ['--net', '--mount', ...command], { env })
  return stdout.trim()
}
