/** A request for a group that had no reply. */
export interface SilentGroup {
  /** The group's name, or its whole id. */
  readonly group: string
  readonly namespace: string
  readonly waitedMs: number
  /** The address of the NATS server, if it is known. */
  readonly address?: string | undefined
  /** A description of a known fault of the connection. */
  readonly trouble?: string | undefined
}

/** The text of the error when no leader of a group replies, for operators and for developers of services. */
export function noLeaderMessage({ group, namespace, waitedMs, address, trouble }: SilentGroup): string {
  const over = address === undefined ? '' : `, over NATS at ${address}`
  return (
    `No leader of the group ${group} replied within ${waitedMs / 1000} s in the namespace ${namespace}${over}. ` +
    `${trouble === undefined ? '' : `${trouble} `}Check in their logs that the servers or replicas are running, or with \`verdict status --manifest FILE\` if you created the group by hand. ` +
    'If all of them are, check the NATS address, the group name and the namespace.'
  )
}
