/** An edge of a wait-for graph. */
export interface Edge<Node> {
  readonly waiter: Node
  readonly holder: Node
}

/**
 * Finds cycles until the graph has none, by depth-first search. After each cycle, `remove` chooses one of its nodes,
 * which then counts as gone.
 * @param remove receives the edges of a cycle, in order
 */
export function breakCycles<Node, E extends Edge<Node>>(
  edges: readonly E[],
  remove: (cycle: readonly E[]) => Node,
): void {
  const outgoing = Map.groupBy(edges, ({ waiter }) => waiter)
  /** Nodes that were removed, or from which no cycle can be reached. */
  const done = new Set<Node>()
  for (const start of outgoing.keys()) {
    const path: E[] = []
    const depths = new Map<Node, number>([[start, 0]])
    const retreatTo = (depth: number): void => {
      for (const { holder } of path.splice(depth)) depths.delete(holder)
    }
    while (!done.has(start)) {
      const node = path.at(-1)?.holder ?? start
      const next = outgoing.get(node)?.find(({ holder }) => !done.has(holder))
      const depth = next && depths.get(next.holder)
      if (next !== undefined && depth === undefined) {
        depths.set(next.holder, path.push(next))
        continue
      }
      const gone = next === undefined ? node : remove([...path.slice(depth), next])
      done.add(gone)
      retreatTo(Math.max(0, (depths.get(gone) ?? 0) - 1))
    }
  }
}
