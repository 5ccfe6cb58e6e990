# Creates next.deb, whose server reports another version of SQLite, and the helpers for the tests that deploy it.

old_version=$(quorlite --csv -e 'SELECT sqlite_version()' | tail -n 1 | tr -d '\r')
next_version=9${old_version#3}
cp "$(type -P quorlited)" next-server
for offset in $(LC_ALL=C grep -aboF "$old_version" next-server | cut -d : -f 1); do
  printf 9 | dd of=next-server bs=1 seek="$offset" conv=notrunc status=none
done
printf '!<arch>\nServer: %s\n' "$PWD/next-server" >next.deb
quorlite -e 'CREATE TABLE t(n); INSERT INTO t VALUES(1)'

writes_are() { quorlite settings | grep -x "writes=$1"; }

# ends_paused ARG…: checks that `quorlite deploy ARG…` updates its hosts, and warns that writes stay paused.
ends_paused() {
  local status=0
  quorlite deploy "$@" 2>errors || status=$?
  cat errors
  [ $status = 3 ]
  grep -q 'writes are still paused' errors
  writes_are paused
}

check_upgraded() {
  quorlite -e 'INSERT INTO t VALUES(2)'
  for host in $INITIAL_HOSTS; do
    quorlite node wait "$host"
    quorlite -H "$host" --csv -e '.consistency none' -e 'SELECT sqlite_version(), sum(n) FROM t' | grep "$next_version,3"
  done
  [ -z "$(find "$PAGE"/machines/*/etc/quorlite-deploy -name sqlite-upgrade)" ]
}
