// GraphQL reports a resolver that has thrown with the status 200, and an error that has a path (rule H2). A server
// may remove the path, so any error beside the field `data` counts. Without that field, nothing has run.
import { jsonBodyOf } from '@verdict/context'

/** Whether the response to a POST request reports that a resolver of a GraphQL mutation has failed. */
export function hasFailedMutation(request: Buffer, response: Buffer): boolean {
  const results = batchOf(response, '"errors"')
  const operations = results.length === 0 ? [] : batchOf(request, '"query"')
  return results.some((result, index) => {
    const { data, errors } = Object(result)
    const { query, operationName } = Object(operations[index])
    if (data === undefined || !Array.isArray(errors)) return false
    if (typeof query === 'string') return errors.length > 0 && isMutation(query, operationName)
    // A stored query or an upload may be a mutation. The errors of validation libraries have a path too.
    return errors.some((error) => Array.isArray(error?.path) && ('locations' in error || 'extensions' in error))
  })
}

/** Returns the parts of a JSON body, which is one object or a batch, if its text has this field. */
function batchOf(message: Buffer, field: string): readonly unknown[] {
  try {
    const body = jsonBodyOf(message)
    return body?.includes(field) ? [JSON.parse(body.toString())].flat() : []
  } catch {
    return [] // its reader reports a broken body
  }
}

const stringsAndComments = /"""[\s\S]*?"""|"(?:[^"\\]|\\.)*"|#.*/g

/** The bracket tells it from the text of a search. */
const mutation = /(?:^|\})[\s,]*mutation\b\s*(\w*)[\s,]*[({@]/g

/** Whether the operation that runs is a mutation. A document may have several, and fragments. */
function isMutation(document: string, operationName: unknown): boolean {
  const definitions = document.replaceAll(stringsAndComments, ' ').matchAll(mutation)
  return [...definitions].some(([, name]) => !operationName || name === operationName)
}
