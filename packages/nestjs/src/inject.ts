import { Inject } from '@nestjs/common'

/**
 * Returns the injection token of the client. Use it to replace the client in tests:
 * `{ provide: getVerdictToken(), useValue: … }`.
 */
export function getVerdictToken(): string {
  return 'Verdict'
}

/** Injects the client: `constructor(@InjectVerdict() private readonly verdict: Verdict<Services>)`. */
export function InjectVerdict(): PropertyDecorator & ParameterDecorator {
  return Inject(getVerdictToken())
}
