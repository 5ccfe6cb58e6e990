# Starts the cluster of docs/operations/production.md, with TLS and authentication, and loads the administrator's
# settings. A page sources this file in a hidden block. Each machine is a directory, on which stand-ins for ssh, sudo and
# systemctl operate. tests/deployment/test_production.py uses real machines instead.

cat >"$PAGE/bin/ssh" <<'END'
#!/bin/sh
export HOST=$1 MACHINE=$PAGE/machines/$1
shift
mkdir -p "$MACHINE/etc/quorlite" "$MACHINE/var/lib/quorlite"
exec sh -ec "$(echo "$*" | sed -E "s# (/etc|/var)/# $MACHINE\1/#g")"
END

cat >"$PAGE/bin/sudo" <<'END'
#!/bin/sh
if [ "$1" = -u ]; then shift 2; fi
export IS_PRIVILEGED=1
exec "$@"
END

# Runs the command of the packaged unit. Like systemd, it returns when the node is ready.
cat >"$PAGE/bin/systemctl" <<'END'
#!/bin/bash
set -eu
: "${IS_PRIVILEGED:?systemctl needs sudo}"
case $* in
  'stop quorlited' | 'disable --now quorlited' | 'restart quorlited')
    kill "$(cat "$MACHINE/pid")"
    tail --pid="$(cat "$MACHINE/pid")" --sleep-interval=0.05 --follow /dev/null
    if [ "$1" != restart ]; then exit; fi
    ;;
  'start quorlited' | 'enable --now quorlited') ;;
  *) echo "production.sh does not support: systemctl $*" >&2 && exit 1 ;;
esac
shopt -s nullglob
cd "$MACHINE/etc/quorlite"
for file in *.conf; do . "./$file"; done
# All machines share one network stack, so each listens only on its own address.
QUORLITED_CLUSTER_FLAGS="${QUORLITED_CLUSTER_FLAGS//0.0.0.0/$HOST} -join-interval=100ms -stop-delay=0s"
: "${QUORLITED_FLAGS=}"
line=$(sed -n "s# /var/# $MACHINE/var/#; s#^ExecStart=/usr/bin/##p" "$ROOT/deploy/systemd/quorlited.service")
eval "exec $line" </dev/null >>"$MACHINE/log" 2>&1 &
echo $! >"$MACHINE/pid"
until curl --fail --cacert ca.pem "https://$HOST:4001/readyz" >/dev/null 2>&1; do
  kill -0 $! 2>/dev/null || { tail -n 1 "$MACHINE/log" >&2 && exit 1; }
  sleep 0.1
done
END
chmod +x "$PAGE"/bin/{ssh,sudo,systemctl}

# The guide's functions.
install_package() { :; }
copy_settings() {
  for host in $hosts; do
    tar -C "cluster/hosts/$host" -cf - . | ssh "$host" sudo tar -C /etc/quorlite -xf -
  done
}

hosts="db1.lan db2.lan db3.lan"
quorlited setup cluster $hosts
copy_settings
starts=
for host in $hosts; do
  ssh "$host" sudo systemctl start quorlited &
  starts="$starts $!"
done
for start in $starts; do wait "$start"; done
. cluster/clients/admin.env
