import { dirname } from 'node:path'
import { API } from 'typescript/async'

/**
 * Returns the type errors in the files that a `tsconfig.json` includes. `tsc` would also check all the sources of
 * Verdict that these files import, which takes several times as long and is the job of `npm run check`.
 */
export async function checkFiles(configFile: string): Promise<readonly string[]> {
  const api = new API({ cwd: dirname(configFile) })
  try {
    const [project] = (await api.createSnapshot({ openProjects: [configFile] })).getProjects()
    const rootFiles = project?.parsedCommandLine.fileNames ?? []
    if (project === undefined || rootFiles.length === 0) throw new Error(`${configFile} includes no files.`)
    const { program } = project
    const errors = [...(await program.getConfigFileParsingDiagnostics()), ...(await program.getProgramDiagnostics())]
    for (const file of rootFiles) {
      errors.push(...(await program.getSyntacticDiagnostics(file)), ...(await program.getSemanticDiagnostics(file)))
    }
    return errors.map(({ fileName = configFile, code, text }) => `${fileName}: TS${code}: ${text}`)
  } finally {
    await api.close()
  }
}
