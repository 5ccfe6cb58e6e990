// Signs the guestbook of examples/nextjs in Chromium, for test_nextjs.py.
// Usage: node guestbook.mjs URL MESSAGE...

import { chromium } from 'playwright-core'

const [url, ...messages] = process.argv.slice(2)
const executablePath = process.env.CHROMIUM ?? '/usr/bin/chromium'
const browser = await chromium.launch({ executablePath, args: ['--no-sandbox'] })
try {
  const page = await browser.newPage()
  await page.goto(url)
  for (const message of messages) {
    await page.getByLabel('Message').fill(message)
    await page.getByRole('button', { name: 'Sign' }).click()
    await page.getByRole('listitem').getByText(message, { exact: true }).waitFor()
  }
} finally {
  await browser.close()
}
