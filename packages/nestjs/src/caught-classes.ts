import { Catch, type ExecutionContext, type Type, UseFilters } from '@nestjs/common'
import { type ApplicationConfig, Reflector } from '@nestjs/core'
import { reportChange } from '@verdict/protocol/internal'

/** The key under which `@UseFilters` stores its arguments. */
const filtersKey = '__exceptionFilters__'
/** The key under which `@Catch` stores its arguments. */
const classesKey = '__filterCatchExceptions__'

const reflector = new Reflector()

/** Warns if Nest's decorators store their arguments under other keys. */
export function checkFilterKeys(): void {
  const sample = (): void => {}
  for (const decorate of [Catch(), UseFilters()]) decorate(sample)
  for (const key of [filtersKey, classesKey])
    if (!reflector.get(key, sample)) reportChange('NestJS', key, "exception filters may miss Verdict's errors")
}

/** Returns the classes that the exception filters of a handler name in `@Catch`, except for the filter `own`. */
export function caughtClasses(context: ExecutionContext, config: ApplicationConfig, own: Type): readonly Type[] {
  const bound = [context.getHandler(), context.getClass()].flatMap(
    (target) => reflector.get<readonly object[] | undefined>(filtersKey, target) ?? [],
  )
  const scoped = config.getGlobalRequestFilters().flatMap(({ metatype }) => metatype ?? [])
  // Nest applies no global filters to gateways.
  const global = context.getType() === 'ws' ? [] : [...config.getGlobalFilters(), ...scoped]
  return [...bound, ...global].flatMap((filter) => {
    const type = typeof filter === 'function' ? filter : filter.constructor
    return type === own ? [] : (reflector.get<readonly Type[] | undefined>(classesKey, type) ?? [])
  })
}
