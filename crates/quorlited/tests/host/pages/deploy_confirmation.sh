# Checks that `quorlite deploy` weakens backups or authentication only after a confirmation.

echo '{"type": "file", "interval": "24h", "continuous": true, "sub": {"dir": "'$PWD'/backups", "name": "db.gz"}}' \
  >cluster/shared/backup.json
sed -i 's/^{/{"key_file": "backup.key", /' cluster/shared/backup.json
quorlited backup key cluster/shared/backup.key
echo QUORLITED_FLAGS=-auto-backup=backup.json >cluster/shared/quorlited.conf
quorlited setup cluster
[ "$(quorlite deploy cluster db1.lan --skip-backup-check | grep -oE 'checking the backup|restarted')" = restarted ]

# A rotation of the key causes no warning.
quorlited backup key new.key
cat new.key cluster/shared/backup.key >both.key
cp both.key cluster/shared/backup.key
quorlited setup cluster
quorlite deploy cluster --dry-run 2>errors
[ ! -s errors ]

sed -i s/continuous/archive/ cluster/shared/backup.json
quorlited setup cluster
fails_with 'turns off the log archive on db1.lan' cluster >output
grep 'db1.lan: backup settings: add archive, remove continuous$' output

sed -i 's/"key_file": "backup.key", //' cluster/shared/backup.json
echo 'QUORLITED_FLAGS="-auto-backup=backup.json -auth="' >cluster/shared/quorlited.conf
quorlited setup cluster
fails_with 'turns off backup encryption on db1.lan' cluster
grep 'the change to -auth weakens' errors

echo 'QUORLITED_FLAGS=-memory-limit=1GB' >cluster/shared/quorlited.conf
quorlited setup cluster
before=$(snapshot)
fails_with 'turns off backups on db1.lan' cluster
in_terminal() { script --quiet --return --command "quorlite deploy $*" /dev/null; }
echo n | in_terminal cluster --dry-run | grep 'flags: remove -auto-backup, add -memory-limit'
if echo n | in_terminal cluster; then exit 1; fi
[ "$(snapshot)" = "$before" ]
echo y | in_terminal cluster db1.lan
[ -z "$(hosts_with auto-backup quorlited.conf)" ]
