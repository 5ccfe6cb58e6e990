// The entry point `quorlite/prisma`. It is separate, so that only Prisma's users need Prisma's adapter.

import { PrismaLibSql } from '@prisma/adapter-libsql'

// The adapter has its own version of `@libsql/client`, which this package cannot import.
type Config = ConstructorParameters<typeof PrismaLibSql>[0]
type AdapterOptions = NonNullable<ConstructorParameters<typeof PrismaLibSql>[1]>
type Client = ReturnType<PrismaLibSql['createClient']>
type Transaction = Awaited<ReturnType<Client['transaction']>>
type Executor = Pick<Transaction, 'execute'>
type Row = Awaited<ReturnType<Executor['execute']>>['rows'][number]

/** The options of Prisma's libSQL adapter, and the transaction mode. */
export interface PrismaQuorliteOptions extends AdapterOptions {
  /** How transactions begin. With the default, `write`, they wait for the write lock instead of conflicting. */
  transactionMode?: 'write' | 'deferred' | 'read'
}

/**
 * Prisma's libSQL adapter, with write transactions, 64-bit integers and Prisma's usual codes for constraint violations.
 */
export class PrismaQuorlite extends PrismaLibSql {
  private readonly transactionMode

  constructor(config: Config, options: PrismaQuorliteOptions = {}) {
    super(config, options)
    this.transactionMode = options.transactionMode ?? 'write'
  }

  override createClient(config: Config): Client {
    const client = super.createClient({ ...config, intMode: config.intMode ?? 'bigint' })
    const adapt = <T extends Executor>(target: T) => {
      return restoreConstraintCodes(config.intMode ? target : narrowIntegers(target))
    }
    const begin = client.transaction.bind(client) as (mode: string) => Promise<Transaction>
    client.transaction = async () => adapt(await begin(this.transactionMode))
    return adapt(client)
  }
}

/**
 * Converts the integers in the results of `target` to numbers, except in a column where that would lose digits. Prisma
 * would otherwise return other types than with its own adapter, e.g. a `bigint` for the `count(*)` of a raw query.
 * Throws if Prisma, which gives each column one type, would truncate a float.
 */
function narrowIntegers<T extends Executor>(target: T): T {
  const execute = target.execute.bind(target)
  const isWide = (value: unknown) => typeof value === 'bigint' && !Number.isSafeInteger(Number(value))
  const isFraction = (value: unknown) => typeof value === 'number' && !Number.isSafeInteger(value)
  target.execute = async (...args) => {
    const result = await execute(...args)
    const rows = result.rows.map((row) => Array.from(row))
    for (const [column, type] of result.columnTypes.entries()) {
      const hasWideInteger = rows.some((row) => isWide(row[column]))
      const isReadAsInteger = /INT/i.test(type) || (hasWideInteger && !/DECIMAL/i.test(type))
      if (isReadAsInteger && rows.some((row) => isFraction(row[column]))) {
        throw new TypeError(
          `Prisma cannot read column ${result.columns[column]} exactly, because it mixes integers and floats; cast it to TEXT`,
        )
      }
      if (hasWideInteger) {
        // A raw query would round the values of an INTEGER column.
        if (/INT/i.test(type)) result.columnTypes[column] = 'BIGINT'
        continue
      }
      for (const row of rows) {
        if (typeof row[column] === 'bigint') row[column] = Number(row[column])
      }
    }
    // Prisma's adapter accesses values only by position.
    result.rows = rows as unknown as Row[]
    return result
  }
  return target
}

/** SQLite's extended result codes; see https://sqlite.org/rescode.html. */
const CONSTRAINT_CODES = new Map([
  ['UNIQUE', 2067],
  ['FOREIGN KEY', 787],
  ['NOT NULL', 1299],
])

/** The start of a message, before any name or value. In a transaction, the client writes the code twice. */
const CONSTRAINT_MESSAGE = /^(?:SQLITE_CONSTRAINT: )+SQLite error: ([A-Z ]+) constraint failed/

/**
 * Adds `rawCode` to the errors of `target`, from which Prisma derives `P2002` and `P2003`. Over HTTP, `@libsql/client`
 * discards the server's extended code, so only the message still names the kind of constraint.
 */
function restoreConstraintCodes<T extends Executor>(target: T): T {
  const execute = target.execute.bind(target)
  target.execute = async (...args) => {
    try {
      return await execute(...args)
    } catch (error) {
      const kind = error instanceof Error && CONSTRAINT_MESSAGE.exec(error.message)?.[1]
      throw kind ? Object.assign(error, { rawCode: CONSTRAINT_CODES.get(kind) }) : error
    }
  }
  return target
}
