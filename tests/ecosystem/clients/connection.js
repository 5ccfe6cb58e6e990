// Runs the commands of checklist.py on a JavaScript client's connection.
//
// usage: node connection.js DIR NAME URL
//
// DIR/connections.js exports a function for each NAME. It takes a URL and returns a connection with these methods:
//
//   run(sql, args)      runs a statement and returns its rows, as arrays or as objects with values in column order
//   transaction(body)   calls body(run) in a transaction and commits, or rolls back if body throws

const readline = require('node:readline')

const [directory, name, url] = process.argv.slice(2)
const lines = readline.createInterface({ input: process.stdin })[Symbol.asyncIterator]()
const rollbackRequested = new Error('on purpose')

function encode (value) {
  if (value === null || value === undefined) return null
  if (typeof value === 'bigint' || Number.isInteger(value)) return { integer: String(value) }
  if (typeof value === 'number') return { real: value }
  if (typeof value === 'string') return { text: value }
  return { blob: Buffer.from(value).toString('hex') }
}

function decode (value) {
  if (value === null) return null
  if ('integer' in value) return Number(value.integer)
  if ('blob' in value) return Buffer.from(value.blob, 'hex')
  return value.real ?? value.text
}

const respond = (value) => console.log(JSON.stringify(value))

// Responds with the result of `done`, or with its error and the chain of causes.
async function attempt (done) {
  try {
    respond(await done())
  } catch (error) {
    const messages = []
    for (let cause = error; cause; cause = cause.cause) messages.push(String(cause.message ?? cause))
    respond({ error: messages.join(': ') })
  }
}

// Runs commands until the transaction or the input ends. Returns the last command.
async function commands (run, transaction) {
  for (;;) {
    const { value, done } = await lines.next()
    const command = done ? { rollback: true } : JSON.parse(value)
    if (command.run) {
      await attempt(async () => {
        const rows = await run(command.run, command.args.map(decode))
        return { rows: Array.from(rows ?? [], (row) => Object.values(row).map(encode)) }
      })
    } else if (command.begin) {
      await attempt(async () => {
        await transaction(async (run) => {
          respond({})
          if ((await commands(run)).rollback) throw rollbackRequested
        }).catch((error) => {
          if (error !== rollbackRequested) throw error
        })
        return {}
      })
    } else {
      return command
    }
  }
}

const { run, transaction } = require(`./${directory}/connections`)[name](url, process.env.QUORLITE_TOKEN)
commands(run, transaction).then(() => process.exit())
