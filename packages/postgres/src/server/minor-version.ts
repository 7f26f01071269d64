/** For each major version, the release of November 2024 that fixed a race between PREPARE and COMMIT PREPARED. */
const firstFixed: Readonly<Record<number, number>> = { 14: 14, 15: 9, 16: 5, 17: 1 }

/**
 * The advice of `verdict doctor` for a release with that race. It is no finding, because the race is rare.
 * @param version the value of `server_version_num`
 */
export function adviseOnMinorVersion(version: number): readonly string[] {
  const major = Math.floor(version / 10_000)
  const minor = version % 10_000
  const fixed = firstFixed[major] ?? 0
  if (minor >= fixed) return []
  return [
    `Update PostgreSQL ${major}.${minor} to the newest release of version ${major}. Before ${major}.${fixed}, concurrent prepared transactions can leave a file in pg_twophase that prevents the recovery after a crash.`,
  ]
}
