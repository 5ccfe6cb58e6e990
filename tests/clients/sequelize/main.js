// Tests Sequelize: table creation, inserts with `$1` parameters, errors and transactions.

const assert = require('node:assert/strict')
const sqlite3 = require('@libsql/sqlite3')
const { DataTypes, Sequelize } = require('sequelize')
const { one, run, three, token } = require('../cluster_link')

run(async () => {
  for (const url of [one, three[1]]) {
    const sequelize = new Sequelize({
      dialect: 'sqlite',
      dialectModule: sqlite3,
      storage: token ? `${url}?authToken=${token}` : url,
      // With the default mode, Sequelize treats the URL as a path and creates its parent directory.
      dialectOptions: { mode: sqlite3.OPEN_READWRITE },
      logging: false,
    })
    const Pet = sequelize.define('pet', { name: { type: DataTypes.STRING, allowNull: false, unique: true } })
    // sync() fails with any server, because it modifies result rows, which this driver makes read-only.
    await sequelize.getQueryInterface().createTable(Pet.tableName, Pet.getAttributes())
    assert.equal((await Pet.create({ name: 'Rex' })).id, 1)
    assert.equal((await Pet.create({ name: 'Tom' })).id, 2)
    await assert.rejects(Pet.create({ name: 'Tom' }), (error) => /UNIQUE constraint failed: pets\.name/.test(error.parent.message))
    await assert.rejects(sequelize.transaction(async (transaction) => {
      await Pet.destroy({ where: {}, transaction })
      throw new Error('on purpose')
    }), /on purpose/)
    await sequelize.transaction((transaction) => Pet.update({ name: 'Max' }, { where: { id: 1 }, transaction }))
    const pets = await Pet.findAll({ order: ['id'] })
    assert.deepEqual(pets.map(({ name }) => name), ['Max', 'Tom'])
    await sequelize.close()
  }
})
