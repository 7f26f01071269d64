import { changeDetails } from './error-details.ts'

/**
 * Lines of such a stack. After a timer Node's own frames take three, which would push the user's call out of V8's ten.
 */
const maxFrames = 20

const rewritten = new WeakSet<Error>()

/**
 * Lets the stack of an error begin at the user's call instead of at the socket or timer that it came from, whose frames
 * would fill the ten lines that V8 keeps. Only the first call for an error counts, since it is the nearest to the
 * user's code. An error without a `code` keeps its own stack, because it is no reply.
 */
export function startStackAtCaller(error: unknown): void {
  if (!(error instanceof Error && 'code' in error) || rewritten.has(error)) return
  rewritten.add(error)
  const { stackTraceLimit } = Error
  if (stackTraceLimit === 0) return
  Error.stackTraceLimit = Math.max(stackTraceLimit, maxFrames)
  changeDetails(error, () => Error.captureStackTrace(error, startStackAtCaller))
  Error.stackTraceLimit = stackTraceLimit
}

/**
 * A promise that a user may await but need not, since its failure is reported in another way, too. Its rejection is
 * marked as handled only after `done` has rejected, because V8 records the awaiting caller in the stack only while no
 * other handler is attached.
 */
export function withHandledRejection<T>(done: Promise<T>, onEnd?: () => void): Promise<T> {
  const answer = wait()
  return answer

  async function wait(): Promise<T> {
    try {
      return await done
    } catch (error) {
      answer.catch(() => undefined)
      throw error
    } finally {
      onEnd?.()
    }
  }
}
