// Error codes, and how to find them in the errors of ORMs.

/** The request had no effect, because no node accepted it. */
export const UNAVAILABLE = 'CLUSTER_UNAVAILABLE'

/** The request may have taken effect. The server uses the same code. */
export const UNKNOWN = 'TRANSACTION_UNKNOWN'

/** The failure of a request as a whole. As in the errors of `@libsql/client`, the message starts with the code. */
export class QuorliteError extends Error {
  override readonly name = 'QuorliteError'

  constructor(
    readonly code: typeof UNAVAILABLE | typeof UNKNOWN,
    message: string,
  ) {
    super(`${code}: ${message}`)
  }
}

/** The fields that the errors of runtimes and ORMs may have. */
interface ErrorFields {
  code?: unknown
  message?: unknown
  syscall?: unknown
  digest?: unknown
  cause?: unknown
  meta?: { driverAdapterError?: unknown }
  originalMessage?: unknown
}

/** Returns `error` and the errors that it wraps, outermost first. */
export function listCauses(error: unknown): ErrorFields[] {
  const causes: ErrorFields[] = []
  while (typeof error === 'object' && error !== null && !causes.includes(error)) {
    const fields: ErrorFields = error
    causes.push(fields)
    error = fields.meta?.driverAdapterError ?? fields.cause
  }
  return causes
}

/** Describes the innermost cause of `error`, because the message of Node's own error is just "fetch failed". */
export function describeError(error: unknown): string {
  const cause = listCauses(error).at(-1)
  return String(cause?.message || cause?.code || error)
}

/** The codes with which Node.js rejects a server's certificate. That happens before it sends the request. */
const CERTIFICATE_CODES: readonly unknown[] = [
  'CERT_HAS_EXPIRED',
  'CERT_NOT_YET_VALID',
  'CERT_SIGNATURE_FAILURE',
  'CERT_UNTRUSTED',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'ERR_TLS_CERT_ALTNAME_INVALID',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]

export function isCertificateError(error: unknown): boolean {
  return CERTIFICATE_CODES.includes(listCauses(error).at(-1)?.code)
}

/**
 * Recognizes the errors that the `fetch` of Next.js throws instead of sending a request, e.g. to stop prerendering a
 * page that needs current data. Next.js must receive the same error back.
 */
export function isControlFlowError(error: unknown): boolean {
  const [outermost] = listCauses(error)
  return typeof outermost?.digest === 'string' || outermost?.code === 'NEXT_STATIC_GEN_BAILOUT'
}

/**
 * Returns the code of a database error, such as `SQLITE_BUSY`, even if Drizzle or Prisma has wrapped the error.
 * `CLUSTER_UNAVAILABLE` means that the request had no effect, and `TRANSACTION_UNKNOWN` that it may have taken effect.
 */
export function errorCode(error: unknown): string | undefined {
  const codes = listCauses(error)
    .map(readOwnCode)
    .filter((code) => code !== undefined)
  return codes.includes(UNKNOWN) ? UNKNOWN : codes.at(-1)
}

function readOwnCode({ code, originalMessage }: ErrorFields): string | undefined {
  // Prisma discards the driver's error, and keeps the code only as the first word of this field. The driver writes
  // that word before the server's message, so it is never user data.
  if (typeof originalMessage === 'string') return /^([A-Z_]+): /.exec(originalMessage)?.[1]
  return typeof code === 'string' ? code : undefined
}
