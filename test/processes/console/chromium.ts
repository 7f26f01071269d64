import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { type Browser, chromium } from 'playwright-core'
import { debianFolder, installedProgram } from '../../../infra/servers/programs.ts'

/** The browser loads nothing but the tested pages, and shows no dialogs. */
const flags = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
]

const names = ['chromium', 'chromium-browser', 'google-chrome', 'chromium-headless-shell']

/**
 * Starts Chromium: the one that `CHROMIUM` names, that of `PATH`, or Debian's, which may be fetched.
 * @throws Error when there is none.
 */
export async function startChromium(): Promise<Browser> {
  const installed = [process.env['CHROMIUM'], ...names.map(installedProgram)].find((path) => path && existsSync(path))
  if (installed !== undefined) return await chromium.launch({ executablePath: installed, args: flags })
  const libraries = join(debianFolder('chromium-headless-shell'), 'usr', 'lib')
  const [common = ''] = readdirSync(libraries).filter((name) => name.endsWith('-linux-gnu'))
  const path = [join(libraries, common), join(libraries, common, 'pulseaudio')].join(':')
  return await chromium.launch({
    executablePath: join(libraries, 'chromium', 'chromium-headless-shell'),
    args: flags,
    env: { ...process.env, LD_LIBRARY_PATH: path },
  })
}
