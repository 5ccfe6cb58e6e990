# Runs before the commands of each documentation page. Maps the example host names to loopback addresses, and defines
# wrappers that keep servers running in the background while the page continues.
set -eu
ip link set lo up
for number in 1 2 3 9; do
  echo "127.0.1.$number host$number db$number db$number.lan"
done >"$PAGE/hosts"
echo "127.0.0.1 localhost old db.example.com" >>"$PAGE/hosts"
mount --bind "$PAGE/hosts" /etc/hosts
mkdir -p "$PAGE/bin"
PATH=$PAGE/bin:$PATH
# Show curl's errors but not its progress meter.
printf 'silent\nshow-error\n' >~/.curlrc

# is_up URL: succeeds if the server is ready, or if it requires authentication for the readiness check.
is_up() {
  case $(curl --silent --insecure --output /dev/null --write-out '%{http_code}' "$1" 2>/dev/null) in 200 | 401) ;; *) false ;; esac
}

# await URL…: waits until all of the servers are up.
await() {
  local url
  for url in "$@"; do
    until is_up "$url"; do sleep 0.05; done
  done
}

# serve ADDRESS URL COMMAND…: runs COMMAND in the background and waits until URL is up. First kills any process that was
# started for the same address.
serve() {
  local address=$1 url=$2 process
  shift 2
  process=$(cat "$PAGE/$address.pid" 2>/dev/null || true)
  if [ -n "$process" ]; then
    kill -9 "$process" 2>/dev/null || true
    while kill -0 "$process" 2>/dev/null; do sleep 0.01; done
  fi
  command "$@" >>"$PAGE/$address.log" 2>&1 &
  process=$!
  echo "$process" >"$PAGE/$address.pid"
  until is_up "$url"; do
    if ! kill -0 "$process" 2>/dev/null; then
      tail -n 1 "$PAGE/$address.log" >&2
      exit 1
    fi
    sleep 0.05
  done
}

quorlited() {
  local arg previous= address=localhost:4001 scheme=http query=
  case $1 in check | backup | restore | recover | cert | generate | setup | user) command quorlited "$@"; return ;; esac
  for arg in "$@"; do
    case $previous in -http-addr) address=$arg ;; esac
    case $arg in
      -http-cert) scheme=https ;;
      # The node has no leader until the page starts the other nodes.
      -bootstrap-expect) query='?noleader' ;;
    esac
    previous=$arg
  done
  serve "$address" "$scheme://$address/readyz$query" quorlited "$@"
}

quorlite() {
  case ${1-} in
    proxy)
      serve localhost:4000 http://localhost:4000/readyz quorlite "$@"
      grep listening "$PAGE/localhost:4000.log"
      ;;
    *) command quorlite "$@" ;;
  esac
}

# stream COUNT SECONDS ARG…: replaces `curl -sSN -m SECONDS ARG…`. Starts counting the seconds only after the current
# block has printed COUNT non-empty lines, so that a busy machine cannot cut the output short, and any unexpected
# message that follows is still printed. Omits the change feed's periodic heartbeats, which depend on timing.
stream() {
  curl -sSN "${@:3}" > >(sed -u '1!{/^{"id":"[^"]*","through":[0-9]*}$/d}') &
  local process=$!
  until [ "$(grep -c . /proc/$$/fd/1)" -ge "$1" ]; do
    kill -0 "$process" || return
    sleep 0.05
  done
  sleep "$2"
  kill "$process"
}

# Starts a three-node cluster with HTTP ports 4001, 4011 and 4021, and Raft ports 4002, 4012 and 4022.
three_nodes() {
  quorlited -node-id n1 "$@" data1
  quorlited -node-id n2 -http-addr localhost:4011 -raft-addr localhost:4012 -join localhost:4002 "$@" data2
  quorlited -node-id n3 -http-addr localhost:4021 -raft-addr localhost:4022 -join localhost:4002 "$@" data3
}

# Creates the example table that several pages use.
pets() {
  curl --silent --fail "${1-localhost:4001}/db/execute" --output /dev/null --data \
    '["CREATE TABLE pet(id INTEGER PRIMARY KEY, nick TEXT, weight REAL)", "INSERT INTO pet(nick, weight) VALUES(\"Momo\", 4.25), (\"Rex\", 9)"]'
}

# drizzle SCRIPT ARG…: runs a script from tests/ecosystem/clients/drizzle, with the packages that pages.rs has
# installed.
drizzle() {
  NODE_PATH=$PAGE/../drizzle/node_modules command node "$ROOT/tests/ecosystem/clients/drizzle/$1" "${@:2}"
}

# Replaces Cargo, because the test has already built the programs. Like Cargo, `cargo run` puts only the server into
# target/debug, and `cargo build` adds the shell. tests/docs/test_readme_tour.py runs the same pages with the real
# Cargo.
cargo() {
  mkdir -p target/debug
  case $* in
    'run -- '*)
      ln -sf "$(type -P quorlited)" target/debug/
      quorlited "${@:3}"
      ;;
    build) ln -sf "$(type -P quorlited)" "$(type -P quorlite)" target/debug/ ;;
    *)
      echo "session.sh does not support: cargo $*" >&2
      return 1
      ;;
  esac
}
