import { newRow, oldFailures, selectSchedules } from '@verdict/lmdb/internal'
import type { ScheduleStore } from '@verdict/participant'
import type { CallPorts } from './deferred-calls.ts'

/** The schedules of a participant in a simulated database. Their rows move in a transaction of several statements: a process may die between two. */
export function simulatedSchedules({ participant, ask }: Pick<CallPorts, 'participant' | 'ask'>): ScheduleStore {
  return {
    acceptsAnyName: true,
    read: (group) =>
      ask((connection) =>
        connection.request(({ server }) => ({
          nowMs: server.wallMs,
          ...selectSchedules(server.tables.schedules(participant()), group),
        })),
      ),
    move: (change) =>
      ask(async (connection) => {
        await connection.request((backend) => backend.begin(0))
        const isMine = await connection.request((backend) => backend.moveSchedule(participant(), change))
        if (!isMine) return false
        const { due } = change
        if (due !== undefined) {
          await connection.request(async (backend) => {
            const { tables, wallMs } = backend.server
            const { call } = due
            for (const key of oldFailures(tables.calls(participant()), due))
              if ((await backend.lockCall(participant(), key)) !== undefined)
                await backend.changeCall(participant(), key, null)
            if (tables.call(participant(), call.key) !== undefined) return
            await backend.changeCall(participant(), call.key, newRow(call, change, wallMs))
          })
        }
        return (await connection.request((backend) => backend.commit())) === 'committed'
      }),
  }
}
