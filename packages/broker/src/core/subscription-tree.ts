interface TreeNode<Listener> {
  readonly listeners: Set<Listener>
  readonly next: Map<string, TreeNode<Listener>>
}

/**
 * The subscriptions, in a tree by the tokens of their filters. In a filter `*` stands for one token and `>` for all
 * that follow.
 */
export class SubscriptionTree<Listener> {
  readonly #root: TreeNode<Listener> = createNode()

  add(filter: string, listener: Listener): void {
    let node = this.#root
    for (const token of filter.split('.')) node = node.next.getOrInsertComputed(token, () => createNode())
    node.listeners.add(listener)
  }

  remove(filter: string, listener: Listener): void {
    const path = [this.#root]
    const tokens = filter.split('.')
    for (const token of tokens) path.push(path.at(-1)?.next.get(token) ?? createNode())
    path.at(-1)?.listeners.delete(listener)
    // Unused nodes are removed, because inboxes come and go.
    for (const [index, token] of [...tokens.entries()].toReversed()) {
      const node = path[index + 1]
      if (node !== undefined && node.listeners.size + node.next.size > 0) return
      path[index]?.next.delete(token)
    }
  }

  /** Returns each subscription whose filter matches a subject; none if the subject has an empty token. */
  match(subject: string): ReadonlySet<Listener> {
    const found = new Set<Listener>()
    const tokens = subject.split('.')
    if (tokens.includes('')) return found
    let nodes = [this.#root]
    for (const token of tokens) {
      for (const node of nodes) collect(node.next.get('>'), found)
      const reached = nodes.flatMap(({ next }) => [next.get(token) ?? [], next.get('*') ?? []].flat())
      nodes = [...new Set(reached)] // a subject may have the token `*`, too
    }
    for (const node of nodes) collect(node, found)
    return found
  }
}

function createNode<Listener>(): TreeNode<Listener> {
  return { listeners: new Set(), next: new Map() }
}

function collect<Listener>(node: TreeNode<Listener> | undefined, found: Set<Listener>): void {
  for (const listener of node?.listeners ?? []) found.add(listener)
}

/** Whether a filter is valid: no token is empty, and none follows `>`. */
export function isFilter(text: string): boolean {
  const tokens = text.split('.')
  return !tokens.includes('') && [-1, tokens.length - 1].includes(tokens.indexOf('>'))
}

/** Whether a text is a subject: a filter without wildcards. */
export function isSubject(text: string): boolean {
  return text.split('.').every((token) => !['', '*', '>'].includes(token))
}
