#!/bin/sh
# Starts a node with flags derived from environment variables (docs/operations/docker.md), or runs any other command.
set -e

fail() {
  echo "docker-entrypoint.sh: $*" >&2
  exit 1
}

case "$1" in
  run) shift ;;
  -*) ;;
  *) exec "$@" ;;
esac

# These flags come first so that the command line can override them: the last occurrence of a flag wins.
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
  for arg in "$@"; do
    case "$arg" in
      -extensions-path* | --extensions-path*)
        fail "-extensions-path cannot be combined with SQLITE_EXTENSIONS or CUSTOM_SQLITE_EXTENSIONS_PATH" ;;
    esac
  done
fi
# Accept the extension names of rqlite's image as well as Quorlite's own names.
built_in=
for key in $(echo "$SQLITE_EXTENSIONS" | tr , ' '); do
  case "$key" in
    sqlite-vec) key=vec ;;
    misc)
      key=regexp,uuid
      echo "docker-entrypoint.sh: SQLITE_EXTENSIONS: misc includes only regexp, uuid and percentile" >&2 ;;
    vec | regexp | uuid | percentile) ;;
    *) fail "SQLITE_EXTENSIONS: unknown extension $key; use sqlite-vec or misc, or mount the library and set CUSTOM_SQLITE_EXTENSIONS_PATH" ;;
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

# A throwaway node creates its own data directory, so it gets no default. If DATA_DIR is set, the server rejects it.
data_dir=${DATA_DIR:-/rqlite/file/data}
for arg in "$@"; do
  case "$arg" in
    -ephemeral | --ephemeral | -ephemeral=[1tT]* | --ephemeral=[1tT]*) data_dir=$DATA_DIR ;;
    -ephemeral=* | --ephemeral=*) data_dir=${DATA_DIR:-/rqlite/file/data} ;;
  esac
done

delay=${START_DELAY:-${KUBERNETES_SERVICE_HOST:+5}}
if [ -n "$delay" ]; then
  # A new pod's DNS record takes a few seconds to appear.
  sleep "$delay"
fi

# Split the flags only at newlines, because a value may contain spaces.
set -f
IFS='
'
exec quorlited $flags "$@" ${data_dir:+"$data_dir"}
