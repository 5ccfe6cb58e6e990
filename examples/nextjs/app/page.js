import { desc } from 'drizzle-orm'
import { refresh } from 'next/cache'
import { Suspense } from 'react'
import { db, entry } from '../db.js'

async function sign (form) {
  'use server'
  // If a node fails, the package resends the statement, and the cluster applies it once.
  await db.insert(entry).values({ message: form.get('message') })
  refresh()
}

async function Entries () {
  const entries = await db.select().from(entry).orderBy(desc(entry.id)).limit(100)
  return <ul>{entries.map(({ id, message }) => <li key={id}>{message}</li>)}</ul>
}

export default function Page () {
  return (
    <main>
      <h1>Guestbook</h1>
      <form action={sign}>
        <label>Message <input name='message' required /></label>
        <button>Sign</button>
      </form>
      <Suspense fallback={<p>Loading…</p>}><Entries /></Suspense>
    </main>
  )
}
