# Checks which directories `quorlite deploy` rejects, and that it can revoke a user while hosts are down.

quorlite status | grep 'Cluster: *shop'
echo .quit | script --quiet --return --command quorlite /dev/null | grep -F '[shop] db1.lan:4001'
before=$(snapshot)
quorlite deploy cluster --package quorlite.deb

for file in cluster.json ca.pem shared/{users.json,quorlited.conf,replica.conf} hosts/db2.lan/cluster.conf; do
  cp -a cluster edited
  echo >>edited/$file
  fails_with 'run `quorlited setup edited` first' edited
  rm -r edited
done
quorlited setup other --name shop db1.lan db2.lan db3.lan
fails_with 'belongs to another cluster' other
grep 'Rebuild a lost setup directory.*clients can lose access' errors
fails_with 'replaces ca.pem, node.key, users.json, so clients can lose access' other --overwrite
fails_with '~/.ssh/config' cluster ada@db1.lan
fails_with 'db4.lan is not one of the hosts' cluster db4.lan

quorlited user add cluster leaver --perms query --token >leaver.token
quorlite deploy cluster --dry-run | grep 'db3.lan: would copy revision, copy users.json$'
[ "$(snapshot)" = "$before" ]
quorlite deploy cluster | grep 'db3.lan: users: add leaver$'
quorlite --token-file leaver.token -e 'SELECT 1'

# The removal needs neither private keys nor a quorum.
cp -a cluster stale
rm cluster/ca.key cluster/hosts/*/node.key
quorlited user remove cluster leaver
for host in db2.lan db3.lan; do ssh $host sudo systemctl stop quorlited@shop; done
touch "$PAGE/machines/db3.lan/down"
fails_with 'not current: db2.lan, db3.lan' cluster
[ "$(hosts_with leaver users.json)" = db3.lan ]
rm "$PAGE/machines/db3.lan/down"

# The copy knows the current users file, so only the revision on the unselected hosts reveals that it is stale.
fails_with 'db1.lan: revision' stale db3.lan
fails_with 'add --yes' stale --overwrite
fails_with 'ssh db3.lan sudo systemctl enable --now quorlited@shop' cluster
[ -z "$(hosts_with leaver users.json)" ]
[ ! -e "$PAGE/machines/db3.lan/pid" ]

echo edited >>"$PAGE/machines/db1.lan/etc/quorlite-clusters/shop/users.json"
fails_with 'db1.lan: users.json' cluster db1.lan
until (quorlite doctor || true) | grep no_leader; do sleep 0.5; done
status=0
quorlite deploy cluster db1.lan --overwrite --yes --timeout 2s || status=$?
[ $status = 3 ]
[ -z "$(hosts_with edited users.json)" ]
[ "$(hosts_with edited replaced/users.json)" = db1.lan ]
