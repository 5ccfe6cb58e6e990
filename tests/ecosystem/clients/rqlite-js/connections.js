// rqlite-js, for failover.py.

const { DataApiClient } = require('rqlite-js')

const [username, password] = (process.env.QUORLITE_USER ?? '').split(':')

module.exports = {
  http: (url) => {
    const client = new DataApiClient(url, username ? { authentication: { username, password } } : {})
    const run = async (sql) => {
      const isQuery = sql.startsWith('SELECT')
      const results = await (isQuery ? client.query(sql) : client.execute(sql))
      if (results.hasError()) throw results.getFirstError()
      return isQuery ? results.toArray() : []
    }
    return { run }
  },
}
