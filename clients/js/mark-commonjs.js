// Makes Node.js and TypeScript treat the second build as CommonJS, which Jest needs.

import { writeFileSync } from 'node:fs'

writeFileSync('dist/cjs/package.json', '{ "type": "commonjs", "sideEffects": false }\n')
