import { readFileSync } from 'node:fs'
import type { Context } from './context.ts'
import { essentialFunctions } from './essentials.ts'
import { code, paragraphs, summary } from './markdown.ts'
import { entryOf, homeOf, indexOf } from './packages.ts'

/** The type check of the repository compiles this file. */
const examples = readFileSync(new URL('../../test/repository/reference-examples.ts', import.meta.url), 'utf8')

/** The usual variable for an object of each type. The methods of other types are static. */
const variables: Readonly<Record<string, string>> = { Verdict: 'verdict', Transaction: 'tx' }

/** A doc comment may end a sentence with a short example. The page has the compiled example instead. */
const inlineExample = /:\s+`[^`]*\([^`]*`\./g

/** The parameters, the description and the example of a function or a method, named as `refuse` or `Verdict.join`. */
export function writeFunction([path = '']: readonly string[], { page, declarations }: Context): string {
  const [name = '', method] = path.split('.')
  const home = homeOf(name, declarations)
  const { doc, usage } = declarations.functionOf(indexOf(home), name, method)
  const describe = essentialFunctions.includes(path) ? paragraphs : summary
  const variable = variables[name]
  const imports = variable === undefined ? `import { ${name} } from '${entryOf(home)}'\n\n` : ''
  return [
    code(method === undefined ? usage : `${variable ?? name}.${usage}`),
    describe(doc.replaceAll(inlineExample, '.'), page),
    `\`\`\`ts\n${imports}${exampleOf(path)}\n\`\`\``,
  ].join('\n\n')
}

/**
 * The body of the method that has this name in the file of examples. A final `return` only marks a name as used, and is
 * omitted.
 */
function exampleOf(path: string): string {
  const [, body] =
    new RegExp(`^ {2}(?:async )?'?${path}'?\\(\\) \\{\\n([\\s\\S]*?)\\n {2}\\},`, 'm').exec(examples) ?? []
  if (body === undefined) throw new Error(`reference-examples.ts has no example of ${path}`)
  return body.replace(/\n {4}return \w+$/, '').replaceAll(/^ {4}/gm, '')
}
