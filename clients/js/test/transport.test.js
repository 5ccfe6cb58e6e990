// Tests how the real `fetch` and its dispatcher handle cancellations, and responses that no healthy node sends.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createHttp2Server } from 'node:http2'
import { test } from 'node:test'
import { cluster } from 'quorlite'

const HEAD = 'HTTP/1.1 200 OK\r\nConnection: close\r\nX-Quorlite-Next: done\r\nContent-Type: application/json\r\n'

const TRANSPORTS = { dispatcher: {}, fetch: { fetch } }

/** Starts a server whose `handle` receives the first attempt. Other requests receive their mark. Returns a client. */
async function connect(t, handle, options) {
  const server = createServer(async (request, response) => {
    await once(request.resume(), 'end')
    const mark = request.headers['x-quorlite-attempt']
    if (request.url === '/v2/pipeline' && mark === 'first') handle(request)
    else response.setHeader('X-Quorlite-Next', 'done').end(mark)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  const { url, fetch } = cluster([`http://127.0.0.1:${server.address().port}`], options)
  return async (signal) => (await fetch(`${url}v2/pipeline`, { method: 'POST', body: '{}', signal })).text()
}

async function sendWithFirstResponse(t, bytes, options) {
  const send = await connect(t, ({ socket }) => socket.end(bytes), options)
  return send()
}

for (const [name, options] of Object.entries(TRANSPORTS)) {
  test(`${name}: a response that ends within its headers or its body is a lost connection`, async (t) => {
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
      assert.equal(await sendWithFirstResponse(t, bytes, options), 'resend', bytes)
    }
  })

  test(`${name}: a redirect is not followed`, async (t) => {
    const redirect = 'HTTP/1.1 307 Moved\r\nLocation: /elsewhere\r\nConnection: close\r\nContent-Length: 0\r\n\r\n'
    await assert.rejects(sendWithFirstResponse(t, redirect, options), {
      code: 'TRANSACTION_UNKNOWN',
      message: /status 307/,
    })
  })

  test(`${name}: a character can span two chunks`, async (t) => {
    const chunks = '2\r\n"\xc3\r\n2\r\n\xa9"\r\n0\r\n\r\n'
    const bytes = Buffer.from(`${HEAD}Transfer-Encoding: chunked\r\n\r\n${chunks}`, 'latin1')
    assert.equal(await sendWithFirstResponse(t, bytes, options), '"é"')
  })

  test(`${name}: a cancellation closes the connection, so that the node stops the statement`, async (t) => {
    const controller = new AbortController()
    let closed
    const cancel = ({ socket }) => {
      closed = once(socket, 'close')
      controller.abort()
    }
    const send = await connect(t, cancel, options)
    await assert.rejects(send(controller.signal), { code: 'TRANSACTION_UNKNOWN' })
    await closed
  })
}

test('requests bypass only the built-in fetch', async (t) => {
  // Of the two transports, only `fetch` adds this header.
  const send = await connect(t, ({ socket, headers }) => socket.end(`${HEAD}\r\n${'sec-fetch-mode' in headers}`))
  assert.equal(await send(), 'false')
  t.mock.method(globalThis, 'fetch')
  assert.equal(await send(), 'true')
})

test("the application's dispatcher is used, even if it selects HTTP/2", async (t) => {
  const server = createHttp2Server((request, response) => {
    response.setHeader('X-Quorlite-Next', 'done')
    response.end(request.httpVersion)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { url, fetch } = cluster([`http://127.0.0.1:${server.address().port}`])
  // This loads undici, which creates the global dispatcher.
  const request = new Request(`${url}v2/pipeline`, { method: 'POST', body: '{}' })
  const key = Symbol.for('undici.globalDispatcher.2')
  const original = globalThis[key]
  const agent = new original.constructor({ useH2c: true })
  globalThis[key] = { dispatch: (options, handler) => agent.dispatch({ ...options, allowH2: true }, handler) }
  t.after(async () => {
    globalThis[key] = original
    await agent.destroy()
    server.close()
  })
  assert.equal(await (await fetch(request)).text(), '2.0')
})
