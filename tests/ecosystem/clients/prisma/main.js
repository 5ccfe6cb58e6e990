// Prisma with its adapter: generated client, nested writes, an interactive transaction.

const assert = require('node:assert/strict')
const { createClient } = require('@libsql/client')
const { PrismaLibSql } = require('@prisma/adapter-libsql')
const { one, run, three, token } = require('../cluster_link')
const generate = require('./generate')

run(async () => {
  const { PrismaClient, sql } = generate()
  for (const url of [one, three[1]]) {
    await createClient({ url, authToken: token }).executeMultiple(sql)
    const db = new PrismaClient({ adapter: new PrismaLibSql({ url, authToken: token }) })
    const since = new Date(1_700_000_000_000)
    const pets = { create: [{ name: 'Rex' }, { name: 'Tom', tame: false }] }
    const ada = await db.owner.create({ data: { name: 'ada', since, pets }, include: { pets: true } })
    assert.deepEqual([ada.since, ada.pets.map(({ tame }) => tame)], [since, [true, false]])
    // Only our subclass of the adapter, in clients/js, reports P2002 and P2003.
    const violation = (kind) => ({ code: 'P2039', message: new RegExp(`${kind} constraint failed`) })
    await assert.rejects(db.owner.create({ data: { name: 'ada', since } }), violation('UNIQUE'))
    await assert.rejects(db.pet.create({ data: { name: 'Stray', ownerId: ada.id + 1 } }), violation('FOREIGN KEY'))
    await assert.rejects(db.$transaction(async (tx) => {
      await tx.pet.deleteMany()
      throw new Error('on purpose')
    }), /on purpose/)
    assert.equal(await db.pet.count(), 2)
    await db.$transaction(async (tx) => {
      await tx.owner.delete({ where: { id: ada.id } })
    })
    assert.equal(await db.pet.count(), 0)
    await db.$disconnect()
  }
})
