# Starts the cluster of docs/operations/production.md, with TLS and authentication, and loads the administrator's
# settings. A page sources this file in a hidden block. Each machine is a directory, on which stand-ins for ssh, sudo,
# apt-get and systemd operate. tests/deployment/test_production.py uses real machines instead.

# A machine is unreachable while it contains the file `down`.
cat >"$PAGE/bin/ssh" <<'END'
#!/bin/bash
while [[ $1 = -* ]]; do shift; done
export HOST=$1 MACHINE=$PAGE/machines/$1
shift
if [ -e "$MACHINE/down" ]; then echo "ssh: no route to $HOST" >&2 && exit 255; fi
mkdir -p "$MACHINE"/{usr/bin,var/cache}
relocate="s#([ '=])(/etc/|/var/|/usr/bin/)#\1$MACHINE\2#g; s/-o quorlite -g quorlite//; s/quorlite:quorlite/0:0/"
case $* in
  *'sh -s') sed -E "$relocate" | $* ;;
  *) exec sh -ec "$(echo "$*" | sed -E "$relocate")" ;;
esac
END

cat >"$PAGE/bin/sudo" <<'END'
#!/bin/sh
case $1 in -u) shift 2 ;; -n) shift ;; esac
export IS_PRIVILEGED=1
exec "$@"
END

# A package is a list of fields. `Server` is the path of its server, and defaults to the server under test.
echo '!<arch>' >quorlite.deb
cat >"$PAGE/bin/dpkg-deb" <<'END'
#!/bin/sh
if [ "$1" = --extract ]; then
  server=$(sed -n 's/^Server: //p' "$2")
  mkdir -p "$3/usr/bin"
  printf '#!/bin/sh\nexec "%s" "$@"\n' "${server:-$(command -v quorlited)}" >"$3/usr/bin/quorlited"
  chmod +x "$3/usr/bin/quorlited"
elif [ "$3" = Package ]; then
  echo quorlite
else
  sed -n "s/^$3: //p" "$2"
fi
END
printf '#!/bin/sh\n[ "$1" = --sync ] || tail "$MACHINE/log"\n' >"$PAGE/bin/journalctl"
printf '#!/bin/sh\nshift $(($# - 1))\nexec dpkg-deb --extract "$1" "$MACHINE"\n' >"$PAGE/bin/apt-get"

cat >"$PAGE/bin/systemd-run" <<'END'
#!/bin/bash
set -ae
while [[ $1 = -* ]]; do
  case ${1#--property=} in
    WorkingDirectory=*) cd "${1#*=*=}" ;;
    EnvironmentFile=*) . "${1#*=*=-}" ;;
    StandardOutput=*) exec >>"${1#*:}" 2>&1 ;;
  esac
  shift
done
exec "${1##*/}" "${@:2}"
END

# Runs the command of the packaged unit. Like systemd, it returns when the node is ready.
cat >"$PAGE/bin/systemctl" <<'END'
#!/bin/bash
set -eu
: "${IS_PRIVILEGED:?systemctl needs sudo}"
pid=$(cat "$MACHINE/pid" 2>/dev/null || echo 0)
if [ "$pid" = 0 ]; then state=dead; elif [ -e "/proc/$pid" ]; then state=running; else state=failed; fi
words=$*
words=${words/--quiet /}
case ${words% quorlited@shop} in
  'is-active quorlited') exit 3 ;;
  'show --property LoadState --value') echo loaded && exit ;;
  'show --property MainPID --value') echo "$pid" && exit ;;
  'show --property SubState --value') echo "$state" && exit ;;
  'show --property WorkingDirectory --value') echo "$MACHINE/etc/quorlite-clusters/shop" && exit ;;
  'show --property EnvironmentFiles --value') ls "$MACHINE"/etc/quorlite-clusters/shop/*.conf && exit ;;
  'show --property '*) exit ;;
  enable) exit ;;
  stop | 'disable --now' | restart | try-restart)
    if [ $state = running ]; then
      kill "$pid"
      tail --pid="$pid" --sleep-interval=0.05 --follow /dev/null
    fi
    rm -f "$MACHINE/pid"
    if [[ $words != *restart* ]]; then exit; fi
    ;;
  start | 'enable --now') ;;
  *) echo "production.sh does not support: systemctl $*" >&2 && exit 1 ;;
esac
cd "$MACHINE/etc/quorlite-clusters/shop"
set -a
for file in *.conf; do . "./$file"; done
# All machines share one network stack, so each listens only on its own address.
QUORLITED_CLUSTER_FLAGS="${QUORLITED_CLUSTER_FLAGS//0.0.0.0/$HOST} -join-interval=100ms -stop-delay=0s"
: "${QUORLITED_FLAGS=}"
line=$(sed -n "s/%i/shop/; s# /var/# $MACHINE/var/#; s#^ExecStart=/usr/bin/##p" "$ROOT/deploy/systemd/quorlited@.service")
PATH=$MACHINE/usr/bin:$PATH eval "exec $line" </dev/null >>"$MACHINE/log" 2>&1 &
echo $! >"$MACHINE/pid"
until curl --fail --cacert ca.pem "https://$HOST:4001/readyz" >/dev/null 2>&1; do
  kill -0 $! 2>/dev/null || { tail -n 1 "$MACHINE/log" >&2 && exit 1; }
  sleep 0.1
done
END
chmod +x "$PAGE"/bin/{ssh,sudo,systemctl,systemd-run,journalctl,dpkg-deb,apt-get}

quorlited setup cluster --name shop ${INITIAL_HOSTS:-db1.lan db2.lan db3.lan}
quorlite deploy cluster --package quorlite.deb
. cluster/clients/admin.env
