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

# A second run reaches no other host with the settings, but delays no user.
quorlited user add cluster reports --perms query --token
fails_with 'could not write to' cluster
[ "$(hosts_with reports users.json)" = 'db1.lan db2.lan' ]
reached=$(hosts_with auto-backup quorlited.conf)
[[ $reached = db?.lan ]]
[ "$(cat "$PAGE"/machines/*/pid)" = "$processes" ]

# The rollout continues once the check passes. Other tests cover the restart, so this test does not wait for it.
rm share
grep --max-count=2 -oE 'checking the backup|restarting' <(quorlite deploy cluster "$reached") >output
[ "$(xargs <output)" = 'checking the backup restarting' ]
