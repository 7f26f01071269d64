import { envText } from '@verdict/runtime'

/** Reads a name as users type it. Names of groups, services and namespaces have no capitals. */
export function typedName(text: string): string {
  return envText(text).toLowerCase()
}
