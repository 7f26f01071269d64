/**
 * Returns a message if this Node is older than the package requires. The build calls this function, and copies its text
 * to the start of the command and of each entry point. So it must use no other code, and no syntax of a recent Node.
 * @param {string} required the field `engines.node`, such as `>=26`
 * @returns {string | undefined}
 */
export function whyNodeIsOld(required) {
  if (Number.parseInt(process.versions.node, 10) >= Number(required.slice('>='.length))) return undefined
  return `verdict: This is Node ${process.versions.node}, and Node ${required} is needed.`
}
