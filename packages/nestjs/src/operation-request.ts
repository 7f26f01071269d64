/**
 * What `@Inject(REQUEST)` injects into a request-scoped provider that an operation uses. There is no HTTP request in an
 * operation, so it has no headers and no user. The caller passes such values in the input.
 */
export class OperationRequest<Input = unknown> {
  /** The id of the transaction. */
  readonly id: string
  /** The name of the operation. */
  readonly operation: string
  /** The input of the operation, after its schema has checked it. */
  readonly input: Input

  constructor({ id, operation, input }: OperationRequest<Input>) {
    this.id = id
    this.operation = operation
    this.input = input
  }
}
