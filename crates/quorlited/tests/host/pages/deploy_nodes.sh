# Checks that `quorlite deploy` starts an empty node only if it is named, and that an invalid flag reaches one node.

quorlited setup cluster --replica db9.lan
fails_with 'db9.lan: the node has no data' cluster --package quorlite.deb
[ ! -e "$PAGE/machines/db9.lan/pid" ]
quorlite deploy cluster db9.lan --package quorlite.deb

# The read replica restarts first. Although the quorum does not need it, a second run must not continue with a voter.
echo 'QUORLITED_FLAGS="-extensions-path=invalid"' >cluster/shared/quorlited.conf
quorlited setup cluster
fails_with 'stopped at db9.lan' cluster
grep 'db9.lan: .*fatal: extension path invalid does not exist' errors
fails_with 'first repair or start db9.lan' cluster
[ "$(hosts_with invalid quorlited.conf)" = db9.lan ]
rm cluster/shared/quorlited.conf cluster/hosts/*/quorlited.conf
quorlited setup cluster
fails_with 'db9.lan: the node has failed (fatal: extension path' cluster db9.lan
[ -z "$(hosts_with invalid quorlited.conf)" ]

# A package that is too old for the data is not installed, not even on a failed node.
before=$(snapshot)
for fields in 'Version: 0.2.0' 'Quorlite-Cluster-Version: 7'; do
  printf '!<arch>\n%s\n' "$fields" >old.deb
  fails_with "too old for the cluster's data" cluster db9.lan --package old.deb
done
[ "$(snapshot)" = "$before" ]

# Only a return to the package that the other nodes run starts the failed node.
printf '!<arch>\nVersion: 1000.0\n' >next.deb
fails_with 'db9.lan: the node has failed' cluster db9.lan --package next.deb
quorlite deploy cluster --package quorlite.deb | grep 'db9.lan: started'
