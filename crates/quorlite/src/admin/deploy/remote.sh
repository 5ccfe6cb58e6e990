# The functions that `quorlite deploy` calls on a host, as root. The caller sets $unit, $settings and $data.
# No function may write to $data, or put the content of a file in an error message.
# The service user owns $settings, and can replace any name in it with a symbolic link at any time. Files are therefore
# written in $private, which only root can access, and then renamed into $settings.
set -eu
export LC_ALL=C

program=/usr/bin/quorlited
package_record=/var/cache/quorlite-package
private=/etc/quorlite-deploy/$unit
backup_record=$private/backup-checked
upgrade_record=$private/sqlite-upgrade
join_list_record=$private/join-list-copied
staged=$private/staged
previous=$private/previous
package_sqlite=

fail() {
  echo "$*" >&2
  exit 1
}

show_property() { systemctl show --property "$1" --value "$unit"; }

checksum() { sha256sum <"$1" | cut -d ' ' -f 1; }

# Unlike the modification time, the change time is not preserved by dpkg or tar.
changed_at_ms() { stat --dereference --format %.3Z "$1" | tr -d .; }

# Prints when the node's process started, rounded up, or nothing if there is no process.
started_at_ms() {
  ticks=$(cut -d ' ' -f 22 "/proc/$(show_property MainPID)/stat" 2>/dev/null) || return 0
  uptime_cs=$(sed 's/ .*//; s/\.//; s/^0*//' /proc/uptime)
  boot_ms=$(($(date +%s%3N) - uptime_cs * 10))
  # A container may report its own uptime. The kernel's boot time is reliable, but has only whole seconds.
  boot_ms_max=$(($(sed -n 's/^btime //p' /proc/stat) * 1000 + 1000))
  echo $(((boot_ms < boot_ms_max ? boot_ms : boot_ms_max) + (ticks + 1) * 1000 / $(getconf CLK_TCK)))
}

# Saved files are obsolete once the node has started with the settings that replaced them.
has_previous_files() {
  [ -d "$previous" ] || return 1
  started=$(started_at_ms)
  [ "${started:-0}" -lt "$(changed_at_ms "$previous")" ]
}

print_node_state() {
  state=$(show_property SubState)
  if [ "$state" = running ]; then
    echo running
  elif [ ! -L "$data" ] && [ ! -e "$data" ]; then
    echo empty
  elif entries=$(ls -A --ignore=lost+found "$data/") && [ -z "$entries" ]; then
    echo empty
  else
    case $state in
      dead) echo stopped ;;
      failed | auto-restart*) echo failed ;;
      # A node stores the cluster secret before it becomes a member.
      start) if [ -e "$data/secret" ]; then echo starting; else echo empty; fi ;;
      *) echo starting ;;
    esac
  fi
}

# Prints the error with which the node's last process has exited, or else its exit status.
print_fatal_line() {
  journalctl --sync || true
  journalctl --boot --unit "$unit" --identifier quorlited --lines 10 --output cat --all |
    grep -E '^(fatal: |flag |invalid |.*error while loading|.*GLIBC)|panicked' | tail -n 1 | grep . ||
    echo "$(show_property Result), status $(show_property ExecMainStatus)"
}

# print_sqlite_version PROGRAM: prints nothing if the program does not run.
print_sqlite_version() { timeout 60 "$1" -version 2>&1 | sed -n 's/^quorlited .* sqlite\([0-9][^ ]*\).*/\1/p'; }

# Prints the lines that `HostFacts::parse` reads.
inspect() {
  load_state=$(show_property LoadState)
  node_state=$(print_node_state)
  echo "fact state $node_state"
  case $(show_property SubState) in
    failed | auto-restart*) echo "fact fatal $(print_fatal_line 2>/dev/null | base64 -w 0)" ;;
  esac
  if [ -e "$settings" ]; then
    if [ -s "$backup_record" ]; then echo "fact checked $(cat "$backup_record")"; fi
    if [ -s "$join_list_record" ]; then echo "fact join-list $(cat "$join_list_record")"; fi
    if has_previous_files; then echo "fact previous"; fi
    if [ -s "$upgrade_record" ]; then echo "fact pending $(cat "$upgrade_record")"; fi
  fi
  if [ -n "$package_sqlite" ]; then echo "fact package-sqlite $package_sqlite"; fi
  for name in cluster.conf quorlited.conf users.json; do
    if [ -s "$settings/$name" ]; then echo "fact content $(base64 -w 0 "$settings/$name") $name"; fi
  done
  started=$(started_at_ms)
  if [ -n "$started" ]; then echo "fact started $started"; fi
  if [ "$load_state" != not-found ] && [ -e $program ]; then
    echo "fact program $(changed_at_ms $program)"
    print_sqlite_version $program | sed 's/^/fact installed-sqlite /'
    if [ -s $package_record ] && [ "$(changed_at_ms $package_record)" -ge "$(changed_at_ms $program)" ]; then
      echo "fact package $(cat $package_record)"
    fi
  fi
  for file in "$settings"/*; do
    if [ -f "$file" ]; then
      echo "fact file $(checksum "$file") $(changed_at_ms "$file") ${file##*/}"
      # Every backup configuration has the field "sub".
      if grep -qI '"sub"' "$file"; then echo "fact content $(base64 -w 0 "$file") ${file##*/}"; fi
    fi
  done
  for other in /etc/quorlite /etc/quorlite-clusters/*; do
    if [ "$other" = "$settings" ]; then continue; fi
    if [ "$other" = /etc/quorlite ]; then other_unit=quorlited; else other_unit=quorlited@${other##*/}; fi
    if [ -f "$other/cluster.conf" ]; then
      echo "fact neighbor $other_unit $(sed -n 's/.*-http-addr=[^ ]*:\([0-9]*\).*/\1/p' "$other/cluster.conf")"
    elif [ "$other_unit" = quorlited ] && systemctl is-active --quiet quorlited; then
      echo "fact neighbor quorlited"
    fi
  done
}

# reject_old_package FILE CLUSTER_VERSION: fails if the package is known not to support that cluster version.
reject_old_package() {
  release=$(dpkg-deb --field "$1" Version)
  supported=$(dpkg-deb --field "$1" Quorlite-Cluster-Version)
  case $supported in
    # The releases before 0.3.0 do not have the field, and cannot open the data of any later release.
    '' | *[!0-9]*) case $release in 0.[012].*) ;; *) return 0 ;; esac ;;
    *) if [ "$supported" -ge "$2" ]; then return 0; fi ;;
  esac
  fail "release $release is too old for the cluster's data; to go back to it, load a backup into a new cluster"
}

# receive_package DIR: stores the package that is on standard input, in Base64, in a temporary directory below DIR.
receive_package() {
  scratch=$(mktemp -d -p "$1")
  trap 'rm -rf "$scratch"' EXIT
  base64 -d >"$scratch/quorlite.deb"
  chmod -R a+rX "$scratch"
  [ "$(dpkg-deb --field "$scratch/quorlite.deb" Package)" = quorlite ] || fail "the file is not Quorlite's package"
}

# inspect_package: finds the SQLite version of the package that is on standard input, without installing it.
inspect_package() {
  # Many hosts do not execute programs in /tmp.
  receive_package /var/cache
  dpkg-deb --extract "$scratch/quorlite.deb" "$scratch/files"
  package_sqlite=$(print_sqlite_version "$scratch/files/usr/bin/quorlited")
}

# install_package CLUSTER_VERSION CHECKSUM: installs the package that is on standard input.
install_package() {
  receive_package "${TMPDIR:-/tmp}"
  reject_old_package "$scratch/quorlite.deb" "$1"
  # The output goes to a file, so that a lost connection cannot interrupt dpkg. needrestart would restart the nodes.
  DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get install --yes --reinstall --allow-downgrades --no-remove \
    -o DPkg::Lock::Timeout=300 -o Dpkg::Options::=--force-confold "$scratch/quorlite.deb" \
    </dev/null >"$scratch/log" 2>&1 || fail "$(tail -n 5 "$scratch/log")"
  echo "$2" >$package_record
}

create_private_directory() {
  (umask 077 && mkdir -p "$private")
  sync "${private%/*/*}" "${private%/*}"
}

# begin_files CHECKSUM: locks the settings, and fails unless their revision still has this checksum.
begin_files() {
  # The records belong to settings that have been deleted.
  if [ ! -e "$settings" ]; then rm -rf "$private"; fi
  create_private_directory
  install -d -o quorlite -g quorlite -m 700 "$settings"
  umask 077
  cd "$settings"
  exec 9<.
  flock 9
  [ ! -e revision ] || [ "$(checksum revision)" = "$1" ] || fail "another deployment has changed this host"
  rm -rf "$staged"
  mkdir "$staged"
}

# stage_file NAME: stores the content that is on standard input, in Base64.
stage_file() {
  base64 -d >"$staged/$1"
  chown quorlite:quorlite "$staged/$1"
  sync "$staged/$1"
}

keep_file() {
  cp --no-dereference --preserve --remove-destination "./$1" "$private/kept"
  sync --file-system "$private"
  mkdir -p replaced
  (
    expected=$(pwd -P)/replaced
    cd -P replaced
    [ "$(pwd -P)" = "$expected" ] || fail "$settings/replaced is a symbolic link; remove it"
    mv --no-target-directory --backup=numbered "$private/kept" "./$1"
    sync . ..
  )
}

remove_file() {
  # A removed file leaves no change time, from which the next run could see that a restart is due.
  touch --no-create --no-dereference cluster.conf
  rm -f "./$1"
}

commit_files() {
  # The revision comes first, so that a stale directory cannot revert even a part of this change.
  if [ -e "$staged/revision" ]; then
    mv -t . "$staged/revision"
    sync .
  fi
  find "$staged" ! -type d -exec mv -t . {} +
  rmdir "$staged"
  sync .
}

record_join_list_copy() { changed_at_ms "$settings/cluster.conf" >"$join_list_record"; }

# save_previous_files NAME...: keeps the current state of these files, until the new settings pass their test or are
# used.
save_previous_files() {
  has_previous_files || discard_previous_files
  mkdir -p "$previous/files" "$previous/absent"
  for name; do
    saved=$previous/files/$name
    # An interrupted run has saved this file, and may have replaced it with an untested one.
    if [ -e "$saved" ] || [ -L "$saved" ] || [ -e "$previous/absent/$name" ]; then continue; fi
    if [ -f "./$name" ] || [ -L "./$name" ]; then
      # A link is saved as a link, so that its target is never copied into $settings.
      cp --no-dereference --preserve --remove-destination "./$name" "$private/kept"
      [ -L "$private/kept" ] || sync "$private/kept"
      mv --no-target-directory "$private/kept" "$saved"
    else
      touch "$previous/absent/$name"
    fi
  done
  sync "$previous/files" "$previous/absent" "$previous" "$private"
}

discard_previous_files() { rm -rf "$previous"; }

# restore_previous_files CHECKSUM: reverts the last change of the settings. The revision stays, because the users do
# too.
restore_previous_files() {
  begin_files "$1"
  find "$previous/files" ! -type d -exec cp --no-dereference --preserve -t "$staged" {} +
  find "$staged" -type f -exec sync {} +
  commit_files
  for marker in "$previous"/absent/*; do
    if [ -e "$marker" ]; then remove_file "${marker##*/}"; fi
  done
  sync .
  discard_previous_files
}

# check_backups SECONDS FILE DIGEST: tests the backup configuration FILE as the service would use it, including the
# unit's drop-ins and its view of the file system. Records DIGEST if the test passes.
check_backups() {
  config=$2 digest=$3
  scratch=$(mktemp -d)
  trap 'rm -rf "$scratch"' EXIT
  set -- "--property=TimeoutStartSec=$1" "--property=StandardOutput=append:$scratch/log"
  for property in User Group SupplementaryGroups WorkingDirectory Environment UMask StateDirectory StateDirectoryMode \
    ProtectSystem ProtectHome PrivateTmp ReadWritePaths; do
    value=$(show_property $property)
    if [ -n "$value" ]; then set -- "$@" "--property=$property=$value"; fi
  done
  show_property EnvironmentFiles >"$scratch/files"
  while read -r file; do set -- "$@" "--property=EnvironmentFile=-${file% (*}"; done <"$scratch/files"
  # Unlike --wait, a oneshot service does not need D-Bus.
  systemd-run --quiet --collect --service-type=oneshot "$@" $program backup check -- "$config" 2>"$scratch/errors" ||
    fail "$(grep -s '^failed: ' "$scratch/log" || cat "$scratch/errors")"
  create_private_directory
  echo "$digest" >"$backup_record"
  discard_previous_files
}

# record_pending_step [STEP]: durably replaces or deletes the record of an unfinished upgrade of SQLite.
record_pending_step() {
  create_private_directory
  if [ $# = 0 ]; then
    rm -f "$upgrade_record"
  else
    echo "$1" >"$upgrade_record.new"
    sync "$upgrade_record.new"
    mv "$upgrade_record.new" "$upgrade_record"
  fi
  sync "$private"
}

# control_node SECONDS VERB
control_node() {
  discard_previous_files
  timeout "$1" systemctl --quiet "$2" "$unit" 2>/dev/null || case $? in
    124) fail "it is still starting after $1 s; see \`journalctl -u $unit\`" ;;
    *) fail "it has exited; see \`journalctl -u $unit\`" ;;
  esac
}

start_empty_node() {
  systemctl enable --quiet "$unit"
  # The node may be waiting for its cluster with outdated files.
  if [ "$(print_node_state)" = empty ]; then control_node "$1" restart; else wait_for_node "$1"; fi
}

restart_node() { control_node "$1" try-restart; }

restart_broken_node() {
  if [ "$(print_node_state)" != stopped ]; then control_node "$1" restart; fi
}

wait_for_node() {
  deadline=$(($(date +%s) + $1))
  while [ "$(print_node_state)" = starting ]; do
    [ "$(date +%s)" -lt $deadline ] ||
      fail "it is still starting after $1 s; see \`journalctl -u $unit\`, and stop it if it needs other settings"
    sleep 1
  done
}
