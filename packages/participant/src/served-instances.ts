import { emitWarning } from '@verdict/protocol/internal'

/** An instance that this process serves, from the call of `serve` until it has stopped. */
interface ServedInstance {
  /** The namespace and the participant's name. */
  readonly name: string
  readonly stop: () => Promise<void>
  isStarting?: boolean
}

const key = Symbol.for('@verdict/participant: instances that this process serves')

/** Hot reloading may load this module again. The set belongs to the process, and stays. */
function instancesOfProcess(): Set<ServedInstance> {
  const globals = globalThis as typeof globalThis & { [key]?: Set<ServedInstance> }
  globals[key] ??= new Set()
  return globals[key]
}

/**
 * Starts an instance. With `takeOver` it first stops earlier ones of the same name in this process, even those that are
 * still starting. So two of them never vote or commit at the same time. Without it, the process emits a warning.
 */
export async function startInstance<Started extends AsyncDisposable & { stop(): Promise<void>; isReady: boolean }>(
  name: string,
  takeOver: boolean,
  start: () => Promise<Started>,
): Promise<Started> {
  const instances = instancesOfProcess()
  const earlier = [...instances].filter((instance) => instance.name === name)
  if (earlier.length > 0 && !takeOver) warn(name)
  const starting = takeOver ? Promise.all(earlier.map((instance) => instance.stop())).then(start) : start()
  const instance: ServedInstance = {
    name,
    isStarting: true,
    async stop() {
      const started = await starting.catch(() => undefined)
      try {
        await started?.stop()
      } finally {
        instances.delete(instance)
      }
    },
  }
  instances.add(instance)
  try {
    const started = await starting
    instance.isStarting = false
    return {
      ...started,
      get isReady() {
        return started.isReady
      },
      stop: instance.stop,
      [Symbol.asyncDispose]: instance.stop,
    }
  } catch (error) {
    instances.delete(instance)
    throw error
  }
}

/**
 * Stops all instances of this process. Those that are still starting stop once they have started. They are not waited
 * for, since a migration may take long, and a dead server forever.
 * @throws the first error, after all others have stopped
 */
export async function stopInstances(): Promise<void> {
  const stopping: Promise<void>[] = []
  for (const { isStarting, stop } of instancesOfProcess()) {
    const stopped = stop()
    if (isStarting) stopped.catch(() => undefined)
    else stopping.push(stopped)
  }
  for (const end of await Promise.allSettled(stopping)) if (end.status === 'rejected') throw end.reason
}

function warn(name: string): void {
  emitWarning(
    `This process serves ${name} more than once, so an earlier instance handles some of the calls with its own code. If you use hot reloading, pass the option takeOver: true.`,
    { code: 'VERDICT_SERVED_TWICE' },
  )
}
