import { onTestFinished } from 'vitest'
import { watchEscapes, watchMistakes } from '../../../packages/context/src/index.ts'

/** Turns on the checks of `rehearse` until the test ends, and collects the reports that contain `words`. */
export async function collectEscapes(words: string): Promise<readonly string[]> {
  const found: string[] = []
  const watch = watchEscapes('warn')
  await watch?.ready
  onTestFinished(() => watch?.stop())
  onTestFinished(watchMistakes(({ kind, what }) => kind === 'escape' && what.includes(words) && found.push(what)))
  return found
}
