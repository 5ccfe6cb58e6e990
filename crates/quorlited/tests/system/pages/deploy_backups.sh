# Checks that `quorlite deploy` does not roll out broken backup settings.

echo '{"type": "file", "interval": "24h", "sub": {"dir": "$LOCATION", "name": "db.gz"}}' >cluster/shared/backup.json
printf 'QUORLITED_FLAGS=-auto-backup=backup.json\nLOCATION=%s\n' "$PWD/share/backups" >cluster/shared/quorlited.conf
quorlited setup cluster
quorlite deploy cluster --dry-run >plan
grep 'db1.lan: flags: add -auto-backup$' plan
grep 'db1.lan: variables: add LOCATION$' plan

# A file is in the way of the backup directory. That delays no user.
touch share
processes=$(cat "$PAGE"/machines/*/pid)
for user in first second; do
  quorlited user add cluster $user --perms query
  fails_with 'could not write to' cluster
  [ "$(hosts_with $user users.json)" = 'db1.lan db2.lan db3.lan' ]
  [ "$(hosts_with auto-backup quorlited.conf | wc -w)" = 1 ]
done
[ "$(cat "$PAGE"/machines/*/pid)" = "$processes" ]
rm share
[ "$(quorlite deploy cluster db2.lan | grep -cE 'checking the backup|restarted after')" = 2 ]
