// Drizzle, with parameters bound through its `sql` templates.

const { sql } = require('drizzle-orm')
const { drizzle } = require('drizzle-orm/libsql')

// Converts a statement with `?` placeholders to a Drizzle template.
function template (text, args) {
  const parts = text.split('?').map((part) => sql.raw(part))
  return sql.join(parts.flatMap((part, index) => index < args.length ? [part, sql`${args[index]}`] : [part]))
}

module.exports = {
  drizzle: (url, authToken) => {
    const db = drizzle({ connection: { url, authToken } })
    const runs = (db) => (text, args) => db.values(template(text, args))
    return { run: runs(db), transaction: (body) => db.transaction((tx) => body(runs(tx))) }
  },
}
