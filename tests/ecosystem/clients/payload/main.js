// Tests Payload CMS: editors write posts through its REST API while the leader is killed.

const assert = require('node:assert/strict')
const { sqliteAdapter } = require('@payloadcms/db-sqlite')
const { buildConfig, getPayload, handleEndpoints } = require('payload')
const { killLeader, run, three, token } = require('../cluster_link')

const EDITORS = 4

// Posts per editor, and the total number of posts after which the leader is killed.
const POSTS = 12
const POSTS_BEFORE = 15

const ACCOUNT = { email: 'ada@example.com', password: 'correct horse' }

// Every relation, list and block has its own tables, and drafts are versioned, so one post takes a dozen statements.
const collections = [
  { slug: 'users', auth: true, fields: [] },
  { slug: 'authors', fields: [{ name: 'name', type: 'text', required: true, unique: true }] },
  {
    slug: 'posts',
    versions: { drafts: true },
    fields: [
      { name: 'slug', type: 'text', required: true, unique: true, index: true },
      { name: 'title', type: 'text', localized: true },
      { name: 'authors', type: 'relationship', relationTo: 'authors', hasMany: true },
      { name: 'rating', type: 'number' },
      { name: 'at', type: 'date' },
      { name: 'extra', type: 'json' },
      { name: 'tags', type: 'array', fields: [{ name: 'tag', type: 'text' }] },
      {
        name: 'parts',
        type: 'blocks',
        blocks: [
          { slug: 'quote', fields: [{ name: 'text', type: 'textarea' }] },
          { slug: 'list', fields: [{ name: 'items', type: 'text', hasMany: true }] },
        ],
      },
    ],
  },
]

// Starts a site on a node. Returns a function that calls the site's API and returns the response body.
async function start (url) {
  const config = await buildConfig({
    collections: collections.map((collection) => ({ access: { read: () => true }, ...collection })),
    db: sqliteAdapter({ client: { url, authToken: token } }),
    localization: { locales: ['en', 'de'], defaultLocale: 'en' },
    secret: 'not one',
    telemetry: false,
    typescript: { autoGenerate: false },
  })
  const payload = await getPayload({ config, key: url })
  let session
  const callApi = async (method, path, body) => {
    const headers = { 'content-type': 'application/json', ...(session && { authorization: `JWT ${session}` }) }
    const request = new Request(`http://site.example/api${path}`, { method, headers, body: body && JSON.stringify(body) })
    const response = await handleEndpoints({ config, payloadInstanceCacheKey: url, request })
    const result = await response.json()
    assert(response.ok, `${method} ${path}: ${response.status} ${JSON.stringify(result)}`)
    return result
  }
  if ((await payload.count({ collection: 'users' })).totalDocs === 0) {
    await payload.create({ collection: 'users', data: ACCOUNT })
  }
  session = (await callApi('POST', '/users/login', ACCOUNT)).token
  return callApi
}

function draft (slug, author) {
  return {
    slug,
    _status: 'draft',
    title: `About ${slug}`,
    authors: [author],
    rating: 4.5,
    at: '2026-01-02T03:04:05.000Z',
    extra: { nested: [1, null, 'ü'] },
    tags: [{ tag: 'a' }, { tag: slug }],
    parts: [{ blockType: 'quote', text: `"${slug}"` }, { blockType: 'list', items: ['x', slug] }],
  }
}

// Compares a post with the draft that it was created from, ignoring fields that Payload adds.
function assertIsComplete (post, author) {
  const expected = { ...draft(post.slug, author), _status: 'published', title: `On ${post.slug}` }
  const plain = (rows) => rows.map(({ id, blockName, ...row }) => row)
  const found = { ...post, authors: post.authors.map(({ id }) => id), tags: plain(post.tags), parts: plain(post.parts) }
  for (const [name, value] of Object.entries(expected)) assert.deepEqual(found[name], value, `${name} of ${post.slug}`)
}

run(async () => {
  const callApi = await start(three[1])
  const author = (await callApi('POST', '/authors', { name: 'Ada' })).doc.id
  await assert.rejects(callApi('POST', '/authors', { name: 'Ada' }))

  const written = []
  let killed
  const editors = Array.from({ length: EDITORS }, async (_, editor) => {
    for (let number = 0; number < POSTS; number++) {
      const slug = `post-${editor}-${number}`
      const { doc } = await callApi('POST', '/posts', draft(slug, author))
      await callApi('PATCH', `/posts/${doc.id}`, { title: `On ${slug}`, _status: 'published' })
      written.push(slug)
      if (written.length === POSTS_BEFORE) killed = killLeader()
    }
  })
  await Promise.all(editors)
  await killed
  assert.equal(written.length, EDITORS * POSTS)

  // A second site on the other surviving node must see every post.
  const other = await start(three[2])
  const { docs } = await other('GET', '/posts?limit=0&depth=1&sort=slug')
  assert.deepEqual(docs.map(({ slug }) => slug), written.toSorted())
  docs.forEach((post) => assertIsComplete(post, author))
  const versions = await other('GET', '/posts/versions?limit=0&depth=0')
  assert.equal(versions.totalDocs, 2 * written.length)
  process.exit()
})
