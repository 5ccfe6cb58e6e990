# Accidents and checks for docs/operations/backup-and-restore.md and docs/operations/undo.md, which source this file
# in a hidden block.

# expect_value VALUE SQL [OPTION…]: fails unless the query returns VALUE.
expect_value() {
  local actual
  actual=$(quorlite --csv -e "$2" "${@:3}" | tail -n 1)
  [ "$actual" = "$1" ] || { echo "$2 returned $actual, not $1" >&2 && false; }
}

# expect_pets [OPTION…]: fails unless the page's table has its original rows.
expect_pets() {
  expect_value Momo/Rex "SELECT group_concat(nick, '/' ORDER BY id) FROM pet" "$@"
}

# Starts a node that archives its log, and creates the example table.
start_archiving_node() {
  echo '{"type": "file", "interval": "24h", "continuous": true, "sub": {"dir": "$PWD/backups", "name": "db"}}' >backup.json
  quorlited -auto-backup backup.json data
  pets
  quorlite backup now
}

# Runs the page's undo. After the accident, the application reuses one ID and deletes a row on purpose. The undo must
# keep both changes.
check_undo_delete() {
  local index commands
  quorlite -e "CREATE TABLE orders(id INTEGER PRIMARY KEY, item TEXT)"
  quorlite -e "INSERT INTO orders(item) VALUES('canceled'), ('kept'), ('displaced'), ('lost')"
  quorlite -e "DELETE FROM orders WHERE id > 2"
  index=$(quorlite backup search "DELETE FROM orders" | awk '{print $1}')
  quorlite -e "INSERT INTO orders(item) VALUES('later')"
  quorlite -e "DELETE FROM orders WHERE item = 'canceled'"
  commands=$(sed -n '/^## Undo a bad DELETE/,/^## /p' "$ROOT/docs/operations/undo.md" |
    sed -n '/```sh/,/```$/{/```/!p}')
  commands=${commands/quorlite undo/sed -i /canceled/d accident.txt; quorlite undo}
  if bash -ec "$commands"; then false; else [ $? = 3 ]; fi # No foreign key references the orders.
  quorlite settings | grep writes=paused
  quorlite settings set writes=on
  expect_value kept/later/lost/displaced "SELECT group_concat(item, '/' ORDER BY id) FROM orders"
  quorlite -e "DROP TABLE orders"
}

# Previews and undoes an UPDATE without a WHERE clause.
check_undo_update() {
  local index
  quorlite -e "UPDATE pet SET nick = 'Max' WHERE id = 2"
  quorlite -e "UPDATE pet SET nick = NULL"
  index=$(quorlite backup search "SET nick = NULL" | awk '{print $1}')
  quorlite undo "$index" --dry-run | grep 'pet: insert 0 rows, update 2, delete 0'
  quorlite undo "$index" | grep 'was undone by entry'
  expect_value Momo/Max "SELECT group_concat(nick, '/' ORDER BY id) FROM pet"
}

# Checks the page's claim that an undo rebuilds the database from a backup, even directly after a preview.
check_each_undo_rebuilds() {
  local index
  quorlite -e "DELETE FROM pet"
  index=$(quorlite backup search "DELETE FROM pet" | awk '{print $1}')
  quorlite undo "$index" --dry-run
  rm backups/db.archive/data/*
  if quorlite undo "$index"; then false; else [ $? = 1 ]; fi
}

# Deletes a page and its row in a trigger-maintained index, as Django does. Sets `index` to that write's log index.
cause_direct_index_write() {
  quorlite -e "CREATE TABLE page(id INTEGER PRIMARY KEY, title); CREATE VIRTUAL TABLE page_fts USING fts5(title);
    CREATE TRIGGER page_added AFTER INSERT ON page BEGIN
      INSERT INTO page_fts(rowid, title) VALUES(new.id, new.title);
    END;
    CREATE TRIGGER page_removed AFTER DELETE ON page BEGIN DELETE FROM page_fts WHERE rowid = old.id; END;
    INSERT INTO page(title) VALUES('green tea'), ('black tea')"
  quorlite -e "BEGIN; DELETE FROM page_fts WHERE rowid = 2; DELETE FROM page WHERE id = 2; COMMIT"
  index=$(quorlite backup search "DELETE FROM page WHERE id" | awk '{print $1}')
}

# Drops a table by accident. The application creates it again, and reuses an ID.
cause_recreated_table() {
  local create="CREATE TABLE note(id INTEGER PRIMARY KEY, body)"
  quorlite -e "$create; INSERT INTO note(body) VALUES('lost')"
  quorlite -e "DROP TABLE note"
  quorlite -e "$create; INSERT INTO note(body) VALUES('later')"
}

check_recreated_table() {
  expect_value later/lost "SELECT group_concat(body, '/' ORDER BY id) FROM note"
  quorlite -e "DROP TABLE note"
}

# Checks a restore of the whole database, and the command that it has printed to undo it.
check_undo_restore() {
  expect_value 4 'SELECT count(*) FROM items'
  $(sed -n 's/^to undo this restore within a week, run: //p' "$PAGE"/[0-9]*.txt)
  expect_value 0 'SELECT count(*) FROM items'
}

await_archive() {
  local applied
  applied=$(quorlite status store.raft.applied_index)
  until [ "$(quorlite status auto_backups.archive.last_index)" -ge "$applied" ]; do sleep 0.05; done
}

# start_second_cluster ARG…: replaces the node on port 5001.
start_second_cluster() {
  quorlited -http-addr localhost:5001 -raft-addr localhost:5002 "$@"
}

# Gives staging a history of its own, and stops it.
use_staging() {
  start_second_cluster -auto-backup staging.json -auto-restore from-production.json staging
  quorlite -H localhost:5001 -e 'DELETE FROM pet'
  quorlite backup now -H localhost:5001
  kill -9 "$(cat "$PAGE/localhost:5001.pid")"
}

# Checks that the rebuild has discarded staging's changes, and has left no conflict.
check_staging_rebuild() {
  expect_pets -H localhost:5001
  quorlite backup now -H localhost:5001
  quorlite backup verify -H localhost:5001
}

# Stores a second history in the page's location, and sets `stray` to its ID.
cause_conflict() {
  local status=0
  start_second_cluster -auto-backup backup.json stray
  quorlite -H localhost:5001 -e 'CREATE TABLE pet(id)'
  quorlite backup now -H localhost:5001
  # The status has no history until the node has begun to archive its log.
  until stray=$(quorlite status -H localhost:5001 auto_backups.archive.history) && [ "$stray" != null ]; do sleep 0.05; done
  kill -9 "$(cat "$PAGE/localhost:5001.pid")"
  quorlite backup list >"$PAGE/conflict.log" || status=$?
  [ "$status" = 3 ]
  grep 'a restore needs a decision: .*several histories' "$PAGE/conflict.log"
}
