// Failover for `@libsql/client` and the ORMs that are built on it.
//
// The package needs only web APIs. Requests share plain values, but never a promise or a timer, because Cloudflare's
// workerd cancels both when the incoming request that created them ends.

export { type ClusterConfig, type ClusterOptions, cluster } from './cluster.js'
export { errorCode } from './errors.js'
export { transaction } from './transaction.js'
export type { Statement, Value } from './values.js'
export { watch } from './watch.js'
