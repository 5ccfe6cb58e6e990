# Checks that `quorlite deploy` starts an empty node only if it is named, and that an invalid flag reaches one node.

quorlited setup cluster --replica db9.lan
fails_with 'db9.lan: the node has no data' cluster --package quorlite.deb
[ ! -e "$PAGE/machines/db9.lan/pid" ]
quorlite deploy cluster db9.lan --package quorlite.deb

# The read replica restarts first. Although the quorum does not need it, a second run must not continue with a voter.
echo 'QUORLITED_FLAGS="-default-read-level=invalid"' >cluster/shared/quorlited.conf
quorlited setup cluster
fails_with 'stopped at db9.lan' cluster
fails_with 'first repair or start db9.lan' cluster
[ "$(hosts_with invalid quorlited.conf)" = db9.lan ]
rm cluster/shared/quorlited.conf cluster/hosts/*/quorlited.conf
quorlited setup cluster
fails_with 'db9.lan: the node has failed' cluster db9.lan
[ -z "$(hosts_with invalid quorlited.conf)" ]
