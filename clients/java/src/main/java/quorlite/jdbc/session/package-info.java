/**
 * The state of one connection: its baton and its transaction.
 *
 * <p>Invariants:
 *
 * <ul>
 *   <li>After a transaction has ended without the application's request, every statement fails until the application
 *       ends the transaction too. Otherwise the remaining statements would be committed without the earlier statements.
 *   <li>A commit succeeds only if the transaction has committed. A rollback always ends the transaction.
 *   <li>A request without a response does not leave a transaction holding the write lock.
 * </ul>
 */
package quorlite.jdbc.session;
