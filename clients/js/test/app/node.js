// Serves the application in Node.js. Usage: node node.js PORT SETTINGS_JSON

import { createServer } from 'node:http'
import { orms } from '../orms.js'
import { configure, handle } from './handler.js'

const [port, settings] = process.argv.slice(2)
const config = configure(JSON.parse(settings))
const connected = {}
const getOrm = (name) => (connected[name] ??= orms[name](config))

createServer(async (request, response) => response.end(await handle(request.url, getOrm))).listen(port, '127.0.0.1')
