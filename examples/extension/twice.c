/* A loadable extension that defines the SQL function twice(). See docs/guides/extensions.md. */

#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1

static void twice(sqlite3_context *context, int argc, sqlite3_value **argv) {
  sqlite3_result_int64(context, 2 * sqlite3_value_int64(argv[0]));
}

int sqlite3_twice_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  SQLITE_EXTENSION_INIT2(api);
  return sqlite3_create_function(db, "twice", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, twice, 0, 0);
}
