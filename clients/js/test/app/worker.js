// The application as a Cloudflare Worker. All requests share the configuration, but each has its own ORM.

import { orms } from '../orms.js'
import { configure, handle } from './handler.js'

// workerd.js defines SETTINGS when it bundles this file.
const config = configure(SETTINGS)

export default {
  async fetch(request) {
    return new Response(await handle(new URL(request.url).pathname, (name) => orms[name](config)))
  },
}
