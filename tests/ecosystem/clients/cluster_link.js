// Gives JavaScript client programs the node addresses and a way to kill the leader.

const assert = require('node:assert/strict')
const readline = require('node:readline')

const scheme = process.env.QUORLITE_SCHEME ?? 'http'
const url = (address) => `${scheme}://${address}`

// The URL of the single node, and the URLs of the three-node cluster with the leader first.
const one = url(process.env.QUORLITE_ONE)
const three = process.env.QUORLITE_THREE.split(',').map(url)

// The bearer token, or undefined if authentication is disabled.
const token = process.env.QUORLITE_TOKEN

// Makes the runner kill the leader with SIGKILL. Resolves when the other two nodes have elected a new one.
function killLeader () {
  const lines = readline.createInterface({ input: process.stdin })
  return new Promise((resolve) => {
    lines.once('line', (line) => {
      lines.close()
      process.stdin.destroy()
      assert.equal(line, 'killed')
      resolve()
    })
    console.log('kill leader')
  })
}

// Runs `main`, and exits with code 1 if it fails.
function run (main) {
  main().catch((error) => {
    console.error(error)
    process.exitCode = 1
  })
}

module.exports = { killLeader, one, run, three, token }
