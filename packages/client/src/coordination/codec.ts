import { types } from 'node:util'
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { decodePayload, encodePayload, maxSettingBytes, type Payload, ProtocolError } from '@verdict/protocol'
import { ClientError } from '../core/errors.ts'

/**
 * Encodes and decodes the values of a setting, an election or an instance list. If there is a schema, it checks them in
 * both directions.
 */
export class Codec<V> {
  readonly #schema: StandardSchemaV1<unknown, V> | undefined
  readonly #what: string

  /** @param what names the owner of the value in errors: `the setting orders/routing`. */
  constructor(what: string, schema: StandardSchemaV1<unknown, V> | undefined) {
    if (schema !== undefined && typeof Object(schema)['~standard']?.validate !== 'function') {
      throw new ClientError(
        'bad-option',
        `The second argument of ${what} is not a schema. Pass a Standard Schema, such as Zod's z.object({ … }), or omit the argument.`,
      )
    }
    this.#what = what
    this.#schema = schema
  }

  /**
   * Validates and encodes a value. The value is captured synchronously, because the caller may change it afterwards.
   * @throws ClientError `bad-value` if the schema refuses it, ProtocolError if it cannot be encoded
   */
  async encode(value: unknown): Promise<Payload> {
    const checked = this.#check(value, 'was given')
    if (!types.isPromise(checked)) return await this.#encodeChecked(value, checked)
    checked.catch(() => undefined)
    const copy = this.#copyOf(value)
    return await this.#encodeChecked(copy, await this.#check(copy, 'was given'))
  }

  async #encodeChecked(given: unknown, checked: V): Promise<Payload> {
    const payload = encodePayload(checked, `The value of ${this.#what}`)
    // Readers validate the stored value again, so a schema that transforms values must accept its own output.
    if (checked !== given) await this.#check(checked, 'would have, after the transformations of its schema,')
    if (payload.length <= maxSettingBytes) return payload
    throw new ProtocolError(
      'payload-too-large',
      `The value of ${this.#what} has ${payload.length} bytes, but the limit is ${maxSettingBytes} (not configurable). Store the data elsewhere and put a reference to it in the value.`,
      { limit: 'maxSettingBytes' },
    )
  }

  /** @throws ClientError `bad-value` if the schema refuses it: another version of the service may have written it */
  async decode(payload: Payload): Promise<V> {
    return await this.#check(decodePayload(payload, `The value of ${this.#what}`), 'has')
  }

  /**
   * Copies a value by encoding and decoding it. A value that cannot be encoded is returned unchanged, because the
   * schema may strip the offending part.
   */
  #copyOf(value: unknown): unknown {
    const what = `The value of ${this.#what}`
    try {
      return decodePayload(encodePayload(value, what), what)
    } catch (error) {
      if (error instanceof ProtocolError) return value
      throw error
    }
  }

  /** Returns a promise only if the schema does. */
  #check(value: unknown, verb: string): V | Promise<V> {
    if (this.#schema === undefined) return value as V
    const checked = this.#schema['~standard'].validate(value)
    return types.isPromise(checked) ? checked.then((result) => this.#unwrap(result, verb)) : this.#unwrap(checked, verb)
  }

  #unwrap(checked: StandardSchemaV1.Result<V>, verb: string): V {
    if (checked.issues === undefined) return checked.value
    const [issue] = checked.issues
    const path = issue?.path?.map((part) => String(typeof part === 'object' ? part.key : part)).join('.')
    const where = path ? ` (at ${path})` : ''
    throw new ClientError(
      'bad-value',
      `${this.#what[0]?.toUpperCase()}${this.#what.slice(1)} ${verb} a value that does not match its schema${where}: ${issue?.message}`,
    )
  }
}
