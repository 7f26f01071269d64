import { execFile } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { pack } from '../../../infra/release/pack.ts'
import type { Command, Environment } from '../../../infra/servers/process.ts'
import { deployed } from '../files/files.ts'
import { addNatsImage, addNodeImage } from './base-images.ts'
import { Buildah } from './buildah.ts'

const clone = join(import.meta.dirname, '..', '..', '..')

/** A built image, with the settings that the builder has recorded. */
export interface Image {
  /** The folder with its files. */
  readonly root: string
  readonly entrypoint: Command
  readonly command: Command
  readonly environment: Environment
  /** As `UID:GID`. */
  readonly user: string
  readonly workingFolder: string
  readonly healthCheck: Command
}

/**
 * Packs this clone and builds its Dockerfile, as the manual says. Everything but the tarball is written to `folder`.
 */
export async function buildImage(folder: string): Promise<Image> {
  const tarball = pack(join(clone, 'packed'))
  const cache = await fillNpmCache(folder, tarball)
  const buildah = new Buildah(folder)
  await addNodeImage(buildah, await npm(folder, 'config', 'get', 'registry'))
  await addNatsImage(buildah)

  const options = ['--pull-never', '--format', 'docker', '--volume', `${cache}:/tmp/npm`]
  await buildah.run('build', ...options, '--file', join(clone, 'infra/deploy/Dockerfile'), '--tag', 'verdict', clone)

  const root = join(folder, 'root')
  await buildah.unpack('verdict', root)
  const { config } = JSON.parse(await buildah.run('inspect', '--type', 'image', 'verdict')).Docker
  return {
    root,
    entrypoint: config.Entrypoint,
    command: config.Cmd ?? [],
    environment: Object.fromEntries(config.Env.map((variable: string) => variable.split(/=(.*)/, 2))),
    user: config.User,
    workingFolder: config.WorkingDir,
    healthCheck: config.Healthcheck.Test.slice(1), // the first word is CMD
  }
}

/** Downloads the packages that the Dockerfile installs, and returns the folder of the cache. */
async function fillNpmCache(folder: string, tarball: string): Promise<string> {
  const [project, cache] = [join(folder, 'project'), join(folder, 'npm-cache')]
  const libraries = deployed('Dockerfile').match(/@opentelemetry\/[\w-]+/g) ?? []
  mkdirSync(project)
  await npm(
    project,
    'install',
    '--prefix',
    '.',
    '--ignore-scripts',
    '--no-audit',
    '--cache',
    cache,
    tarball,
    ...libraries,
  )
  return cache
}

async function npm(cwd: string, ...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)('npm', args, { cwd })).stdout.trim()
}
