#!/bin/sh
# Removes the voters with the highest ordinals from the cluster, until DESIRED_VOTERS are left.

if [ -s /tls/ca.crt ]; then
  export QUORLITE_CA_CERT=/tls/ca.crt
fi

# The Service may route a request to a node that has just been removed, and removing the leader starts an election.
# Unlike `quorlite node remove`, `.remove` succeeds if the node is already gone, so repeating it is safe.
remove_voter() {
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    quorlite -e ".remove $1" && return
    sleep 2
  done
  return 1
}

# An upgrade that failed halfway can leave more running pods than the ConfigMap records, and they rejoin when they restart.
voters=${CURRENT_VOTERS:-0}
while busybox nc -w 2 "$STATEFUL_SET-$voters.$POD_DOMAIN" 4001 </dev/null >/dev/null 2>&1; do
  voters=$((voters + 1))
done

ordinal=$voters
while [ "$ordinal" -gt "$DESIRED_VOTERS" ]; do
  ordinal=$((ordinal - 1))
  remove_voter "$STATEFUL_SET-$ordinal" && continue
  cat >&2 <<END
could not remove $STATEFUL_SET-$ordinal from the cluster, so the scale-down was refused and no pod was deleted
1. Run "quorlite doctor" in a pod, and repair the nodes that are down. If the errors above concern the password or the
   certificate, check existingUsersSecret and tls.http in the chart's values.yaml, and change users,
   TLS and the port in a separate upgrade. If the cluster has never formed, uninstall the release and install it again.
2. Repeat the Helm command.
To keep $voters voters instead, delete the pod of each voter that was removed above. Its new pod rejoins the cluster.
END
  exit 1
done
