// The web application that the repository's tests/ecosystem/clients/test_javascript.py calls while nodes fail. A
// request for
// /ORM/OPERATION/LABEL runs an operation of orms.js.

import { cluster, transaction } from 'quorlite'

/** The control of the test: resends requests like a client that does not follow the retry contract. */
function fetchWithoutKeys(url, init) {
  if (init.body) {
    for (const name of ['Proxy-Key', 'Key-Since', 'Attempt']) init.headers.delete(`X-Quorlite-${name}`)
  }
  return fetch(url, init)
}

export function configure({ urls, authToken, hasKeys }) {
  return { ...cluster(urls, hasKeys ? {} : { fetch: fetchWithoutKeys }), authToken }
}

/** Returns "ok", or the error. `getOrm` returns the ORM with a given name. */
export async function handle(path, getOrm) {
  const [, name, operation, label] = path.split('/')
  try {
    const orm = getOrm(name)
    await (operation === 'insert' ? orm.insert(label) : transaction(() => orm.deposit(label)))
    return 'ok'
  } catch (error) {
    return `${error.stack}\ncause: ${error.cause}`
  }
}
