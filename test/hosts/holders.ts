import type { Process } from '../../infra/servers/process.ts'
import { currentRelease } from './release.ts'
import type { Site } from './site.ts'

/**
 * Real clients have a process each. That would take too much memory here, and a single process would make all TLS
 * handshakes wait for one thread.
 */
const clientsPerProcess = 20

/** Starts so many clients at the desk, and waits until each holds its lock, its entry and its watch. */
export async function startHolders(site: Site, clients: number): Promise<Process[]> {
  const programs: Process[] = []
  for (let left = clients; left > 0; left -= clientsPerProcess) {
    // Real clients have their own machines, and take no processor time from the servers.
    const command = [
      'nice',
      '-n',
      '10',
      ...currentRelease.program('holders'),
      String(Math.min(left, clientsPerProcess)),
    ]
    programs.push(site.desk.start(command, { VERDICT_NATS_URL: site.token('orders') }))
  }
  for (const program of programs) await program.line(/^holding$/)
  return programs
}

/** Ends the clients, and returns what they have lost or missed. */
export async function checkHolders(programs: readonly Process[]): Promise<string[]> {
  const faults: string[] = []
  for (const program of programs) {
    program.endInput()
    await program.line(/^checked$/)
    await program.kill()
    faults.push(...program.lines.flatMap((line) => /^fault: (.*)/.exec(line)?.[1] ?? []))
  }
  return faults
}
