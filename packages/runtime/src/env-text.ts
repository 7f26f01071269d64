/**
 * Returns a setting without the white space, end of a line or quotes that files of variables leave around it. Not for
 * passwords, which may begin and end with any character.
 */
export function envText(value: string): string {
  const text = value.trim()
  return /^(["'])(.*)\1$/s.exec(text)?.[2]?.trim() ?? text
}

/** Returns the variables of a process in this form, without empty ones. */
export function envOf(environment: Readonly<Record<string, string | undefined>>): Record<string, string> {
  const settings = Object.entries(environment).map(([name, value = '']) => [name, envText(value)] as const)
  return Object.fromEntries(settings.filter(([, value]) => value !== ''))
}
