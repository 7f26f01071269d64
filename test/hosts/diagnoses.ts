import type { Site } from './site.ts'

function show(title: string, text: string): void {
  console.log(`  ${title}\n${text.replaceAll(/^/gm, '    | ')}`)
}

/** Prints what an operator would see now: `verdict status`, `verdict doctor`, and each server's readiness. */
export async function showDiagnoses(site: Site): Promise<void> {
  for (const command of ['status', 'doctor']) {
    const { exitCode, output } = await site.verdict([command])
    show(`verdict ${command}, exit code ${exitCode}:`, output)
  }
  for (const server of site.servers)
    show(`/readyz?verbose of ${server.name}:`, (await server.get('/readyz?verbose')).text)
}
