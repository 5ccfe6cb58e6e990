// Tests how the real `fetch` handles responses that no healthy node sends.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { cluster } from 'quorlite'

const HEAD = 'HTTP/1.1 200 OK\r\nConnection: close\r\nX-Quorlite-Next: done\r\nContent-Type: application/json\r\n'

/** Sends a request to a server that responds to the first attempt with `bytes`, and to others with their mark. */
async function sendWithFirstResponse(t, bytes) {
  const server = createServer(async (request, response) => {
    await once(request.resume(), 'end')
    const mark = request.headers['x-quorlite-attempt']
    if (request.url === '/v2/pipeline' && mark === 'first') request.socket.end(bytes)
    else response.setHeader('X-Quorlite-Next', 'done').end(mark)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  const { url, fetch } = cluster([`http://127.0.0.1:${server.address().port}`])
  return (await fetch(`${url}v2/pipeline`, { method: 'POST', body: '{}' })).text()
}

test('a response that ends within its headers or its body is a lost connection', async (t) => {
  for (const bytes of [
    'HTTP/1.1 2',
    'HTTP/1.1 200 OK\r\n',
    'HTTP/1.1 200 OK\r\nX-Quorlite-Next: do',
    HEAD,
    `${HEAD}\r\n`,
    `${HEAD}\r\n{"results":[{}`,
    `${HEAD}Content-Length: 9\r\n\r\n{`,
    `${HEAD}Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n`,
  ]) {
    assert.equal(await sendWithFirstResponse(t, bytes), 'resend', bytes)
  }
})

test('a redirect is not followed', async (t) => {
  const redirect = 'HTTP/1.1 307 Moved\r\nLocation: /elsewhere\r\nConnection: close\r\nContent-Length: 0\r\n\r\n'
  await assert.rejects(sendWithFirstResponse(t, redirect), { code: 'TRANSACTION_UNKNOWN', message: /status 307/ })
})
