# Checks that `quorlite deploy` does not roll out broken backup settings.

echo '{"type": "file", "interval": "24h", "sub": {"dir": "$LOCATION", "name": "db.gz"}}' >cluster/shared/backup.json
printf 'QUORLITED_FLAGS=-auto-backup=backup.json\nLOCATION=%s\n' "$PWD/share/backups" >cluster/shared/quorlited.conf
quorlited setup cluster

# A file is in the way of the backup directory.
touch share
processes=$(cat "$PAGE"/machines/*/pid)
fails_with 'could not write to' cluster >output
grep 'db1.lan: flags: add -auto-backup$' output
grep 'db1.lan: variables: add LOCATION$' output
grep 'the host has its previous settings again' output
if grep 'No problems found' output; then exit 1; fi

# A second run leaves the settings on no host either, but delays no user.
quorlited user add cluster reports --perms query --token
fails_with 'could not write to' cluster
[ "$(hosts_with reports users.json)" = 'db1.lan db2.lan' ]
[ -z "$(hosts_with auto-backup quorlited.conf)$(hosts_with LOCATION backup.json)" ]
[ "$(cat "$PAGE"/machines/*/pid)" = "$processes" ]

# The rollout continues once the check passes.
rm share
quorlite deploy cluster db1.lan >output
[ "$(grep -oE 'checking the backup|restarting|No problems found' output | xargs)" = \
  'checking the backup restarting No problems found' ]

# The next run reverts the settings that an interrupted run has installed.
settings=$PAGE/machines/db1.lan/etc/quorlite-clusters/shop
working=$(cat "$settings"/{quorlited.conf,backup.json})
sed -i 's#^LOCATION=.*#LOCATION=/proc/missing#' cluster/shared/quorlited.conf
sed -i s/24h/12h/ cluster/shared/backup.json
quorlited setup cluster
kill_deploy_before '^check_backups [0-9]' cluster db1.lan --yes
[ "$(hosts_with missing quorlited.conf)" = db1.lan ]
previous=$PAGE/machines/db1.lan/etc/quorlite-deploy/quorlited@shop/previous
[ -d "$previous" ]

# A second interrupted run does not save the untested settings of the first.
sed -i s/missing/missing2/ cluster/shared/quorlited.conf
quorlited setup cluster
kill_deploy_before '^check_backups [0-9]' cluster db1.lan --yes
[ "$(hosts_with missing2 quorlited.conf)" = db1.lan ]

# The files are put back without writing through a link that the service user has created.
cp "$settings/backup.json" protected
ln -sf "$PWD/protected" "$settings/backup.json"
fails_with 'the host has its previous settings again' cluster db1.lan --yes
[ "$(cat "$settings"/{quorlited.conf,backup.json})" = "$working" ]
[ ! -L "$settings/backup.json" ]
grep 12h protected
[ ! -e "$previous" ]

# Saved files are not put back after the node has started with newer settings.
sed -i "s#^LOCATION=.*#LOCATION=$PWD/share/newer#" cluster/shared/quorlited.conf
quorlited setup cluster
kill_deploy_before '^check_backups [0-9]' cluster db1.lan --yes
ssh db1.lan sudo systemctl restart quorlited@shop
sed -i 's#^LOCATION=.*#LOCATION=/proc/missing#' cluster/shared/quorlited.conf
quorlited setup cluster
fails_with 'the host has its previous settings again' cluster db1.lan --yes
[ "$(hosts_with newer quorlited.conf)" = db1.lan ]
