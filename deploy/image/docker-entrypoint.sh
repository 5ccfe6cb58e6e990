#!/bin/sh
# Starts a node with the flags that environment variables name (docs/operations/docker.md), or any other command.
set -e

refuse() {
  echo "docker-entrypoint.sh: $*" >&2
  exit 1
}

case "$1" in
  run) shift ;;
  -*) ;;
  *) exec "$@" ;;
esac

# Go first: of a flag that is given twice, the last one counts.
name=$(hostname)
full_name=$(hostname -f 2>/dev/null || echo "$name")
flags="-node-id=${NODE_ID:-${name%%.*}}
-http-addr=${HTTP_ADDR:-0.0.0.0:4001}
-http-adv-addr=${HTTP_ADV_ADDR:-$full_name:4001}
-raft-addr=${RAFT_ADDR:-0.0.0.0:4002}
-raft-adv-addr=${RAFT_ADV_ADDR:-$full_name:4002}"
if [ -n "$ENABLE_FK" ]; then
  flags="$flags
-fk"
fi

if [ -n "$SQLITE_EXTENSIONS$CUSTOM_SQLITE_EXTENSIONS_PATH" ]; then
  for word in "$@"; do
    case "$word" in
      -extensions-path* | --extensions-path*)
        refuse "give extensions by -extensions-path, or by SQLITE_EXTENSIONS and CUSTOM_SQLITE_EXTENSIONS_PATH, not by both" ;;
    esac
  done
fi
# The names that rqlite's image knows, and those that the server itself has.
built_in=
for key in $(echo "$SQLITE_EXTENSIONS" | tr , ' '); do
  case "$key" in
    sqlite-vec) key=vec ;;
    misc)
      key=regexp,uuid
      echo "docker-entrypoint.sh: SQLITE_EXTENSIONS: of misc there are regexp, uuid and percentile" >&2 ;;
    vec | regexp | uuid | percentile) ;;
    *) refuse "SQLITE_EXTENSIONS: there is no $key here, only sqlite-vec and misc; put its library into a volume, and the path into CUSTOM_SQLITE_EXTENSIONS_PATH" ;;
  esac
  built_in=${built_in:+$built_in,}$key
done
if [ -n "$built_in" ]; then
  flags="$flags
-extensions=$built_in"
fi
if [ -n "$CUSTOM_SQLITE_EXTENSIONS_PATH" ]; then
  flags="$flags
-extensions-path=$CUSTOM_SQLITE_EXTENSIONS_PATH"
fi

delay=${START_DELAY:-${KUBERNETES_SERVICE_HOST:+5}}
if [ -n "$delay" ]; then
  # A new pod's name is known to DNS some seconds late.
  sleep "$delay"
fi

# One flag a line: a value may hold blanks.
set -f
IFS='
'
exec quorlited $flags "$@" "${DATA_DIR:-/rqlite/file/data}"
