// Inspects the body of a libSQL request, for the options `consistency` and `transactionMode`.
//
// Statements are recognized by their keywords. That is enough to select a node, because any node accepts any request.
// The server still decides what writes, and whether a request may be resent.

/** The fields of a request, a batch step or a statement that lead to SQL. */
interface Part {
  type?: string
  sql?: string
  sql_id?: number
  stmt?: Part
  batch?: { steps: Part[] }
}

interface PipelineJson {
  baton?: string | null
  requests: Part[]
}

const COMMENT_OR_QUOTED = /--[^\n]*|\/\*.*?(?:\*\/|$)|'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]?/gs
const READ = /^(?:SELECT|VALUES|EXPLAIN|WITH|PRAGMA(?![^=]*=)|BEGIN\s+(?:TRANSACTION\s+)?READONLY)\b/i
const WRITE_AFTER_WITH = /^WITH\b.*\b(?:INTO|UPDATE|DELETE)\b/is
const BEGIN = /^(?:BEGIN|SAVEPOINT)\b/i
const BEGIN_DEFERRED = /^BEGIN(?:\s+DEFERRED)?$/i
const END = /^(?:COMMIT|END|ROLLBACK)(?:\s+TRANSACTION)?$/i

export class Pipeline {
  private readonly statements: Part[] = []
  /** The text of each statement, without comments, strings and quoted names. */
  private readonly texts: string[] = []

  private constructor(private readonly json: PipelineJson) {
    const storedSql = new Map<number | undefined, string | undefined>()
    for (const request of json.requests) {
      if (request.type === 'store_sql') storedSql.set(request.sql_id, request.sql)
      for (const step of request.batch?.steps ?? [request]) {
        const statement = step.type === 'sequence' ? step : step.stmt
        if (statement) this.addStatement(statement, statement.sql ?? storedSql.get(statement.sql_id) ?? '')
      }
    }
  }

  /** Returns nothing unless `body` is a pipeline. The server reports what is wrong with an invalid body. */
  static parse(body: ArrayBuffer): Pipeline | undefined {
    try {
      return new Pipeline(JSON.parse(new TextDecoder().decode(body)))
    } catch {
      return undefined
    }
  }

  /** The state of the stream that this request continues, or '' for a new stream. */
  get baton(): string {
    return this.json.baton ?? ''
  }

  /** Whether the request has only queries and read-only transactions. */
  get isRead(): boolean {
    // A batch is deferred by default. Unlike an interactive transaction, it cannot write in a later request.
    const isComplete = this.transactionChange === 'end'
    return this.texts.every((text) => {
      if (BEGIN_DEFERRED.test(text)) return isComplete
      return END.test(text) || (READ.test(text) && !WRITE_AFTER_WITH.test(text))
    })
  }

  /** The request's last change to the state of its stream's transaction, if any. */
  get transactionChange(): 'begin' | 'end' | undefined {
    if (this.json.requests.some((request) => request.type === 'close')) return 'end'
    const last = this.texts.filter((text) => BEGIN.test(text) || END.test(text)).at(-1)
    if (last === undefined) return undefined
    return BEGIN.test(last) ? 'begin' : 'end'
  }

  /**
   * Returns the body with `BEGIN CONCURRENT`, if the request begins an interactive `write` transaction. A batch keeps
   * its mode, because it holds the write lock for no round trip, and cannot conflict.
   */
  encodeAsConcurrent(): ArrayBuffer | undefined {
    const [first] = this.statements
    if (first?.sql !== 'BEGIN IMMEDIATE' || this.transactionChange !== 'begin') return undefined
    first.sql = 'BEGIN CONCURRENT'
    return new TextEncoder().encode(JSON.stringify(this.json)).buffer
  }

  private addStatement(statement: Part, sql: string): void {
    this.statements.push(statement)
    const texts = sql
      .replace(COMMENT_OR_QUOTED, ' ')
      .split(';')
      .map((text) => text.trim())
    const hasTrigger = texts.some((text) => /^CREATE\s+(?:\w+\s+)?TRIGGER\b/i.test(text))
    for (const text of texts) {
      const endsTrigger = hasTrigger && /^END$/i.test(text)
      if (text && !endsTrigger) this.texts.push(text)
    }
  }
}
