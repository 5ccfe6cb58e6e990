// Sequelize through `@libsql/sqlite3`, for failover.py.

const sqlite3 = require('@libsql/sqlite3')
const { QueryTypes, Sequelize } = require('sequelize')

module.exports = {
  sequelize: (url, token) => {
    const sequelize = new Sequelize({
      dialect: 'sqlite',
      dialectModule: sqlite3,
      storage: token ? `${url}?authToken=${token}` : url,
      dialectOptions: { mode: sqlite3.OPEN_READWRITE },
      logging: false,
    })
    const run = async (sql) => {
      const isQuery = sql.startsWith('SELECT')
      const rows = await sequelize.query(sql, { type: isQuery ? QueryTypes.SELECT : QueryTypes.INSERT })
      return isQuery ? rows : []
    }
    return { run }
  },
}
