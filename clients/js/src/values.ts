// Encodes the arguments of `watch()` as `@libsql/client` does, and decodes the values of its rows.

/** A value in a row. An integer is a `bigint` only if a `number` cannot represent it. */
export type Value = null | number | bigint | string | ArrayBuffer

type Argument = Value | boolean | Uint8Array | Date

/** SQL text, optionally with positional or named arguments. */
export type Statement = string | { sql: string; args?: readonly Argument[] | Record<string, Argument> }

export function encodeStatement(statement: Statement): string {
  const { sql, args = [] } = typeof statement === 'string' ? { sql: statement } : statement
  if (Array.isArray(args)) return JSON.stringify({ sql, args: args.map(encodeArgument) })
  const named = Object.entries(args).map(([name, value]) => ({ name, value: encodeArgument(value) }))
  return JSON.stringify({ sql, named_args: named })
}

function encodeArgument(value: Argument): object {
  if (value === null) return { type: 'null' }
  if (typeof value === 'string') return { type: 'text', value }
  if (typeof value === 'bigint' || typeof value === 'boolean') return { type: 'integer', value: String(BigInt(value)) }
  if (value instanceof ArrayBuffer || value instanceof Uint8Array) {
    return { type: 'blob', base64: new Uint8Array(value).toBase64() }
  }
  if (Number.isFinite(value?.valueOf())) return { type: 'float', value: Number(value) }
  throw new TypeError('an argument must be null, a string, a finite number, a bigint, a boolean, a Date or bytes')
}

/** Parses JSON in which objects such as `{"blob":"AAE="}` stand for the values that JSON cannot represent. */
export function parseWithValues(json: string): unknown {
  return JSON.parse(json, (_, value, context?: { source?: string }) => {
    const source = context?.source ?? ''
    if (!Number.isSafeInteger(value) && /^-?\d+$/.test(source)) return BigInt(source)
    if (value?.blob !== undefined) return Uint8Array.fromBase64(value.blob).buffer
    if (value?.text !== undefined) return new TextDecoder().decode(Uint8Array.fromBase64(value.text))
    return value?.real === undefined ? value : Number(value.real)
  })
}
