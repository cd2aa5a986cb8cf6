#!/usr/bin/env bash
# Installs, upgrades and removes what run.sh has built: checks.sh SNAPSHOT_VERSION RELEASE_VERSION. It runs only inside machine.sh.
set -Eeuo pipefail
grep -qxz container=test /proc/1/environ || { echo 'this would change your machine: use run.sh' >&2; exit 2; }
snapshot=$1 release=$2
programs=(chronik-server chronikctl chronik-bench chronik-top)
nobody=(setpriv --reuid=nobody --regid=nogroup --clear-groups)
trap 'echo "not ok: $BASH_COMMAND in ${FUNCNAME[*]-}, lines $LINENO ${BASH_LINENO[*]}" >&2' ERR
trap '[ $? = 0 ] || journalctl --no-pager --lines 40 --unit chronik' EXIT
cd /tmp

same() { [ "$1" = "$2" ] || { echo "got '$1', want '$2'" >&2 && false; }; }
contains() { [[ $1 == *"$2"* ]] || { echo "'$2' is not in: $1" >&2 && false; }; }
fails() { if "$@" >/dev/null 2>&1; then echo "this should fail: $*" >&2 && false; fi; }
property() { systemctl show --value --property "$1" chronik; }
has() { [ "$(property "$1")" = "$2" ]; }
ready() { curl --silent --fail --output /dev/null http://127.0.0.1:6092/readyz; }
write() { echo "$1" | timeout 60 kcat -P -b 127.0.0.1:9092 -t kept; }
records() { timeout 60 kcat -C -b 127.0.0.1:9092 -t kept -e -q | xargs; }

eventually() {
  local deadline=$((SECONDS + 60))
  until "$@"; do
    [ "$SECONDS" -lt "$deadline" ] || { echo "timed out: $*" >&2 && false; }
    sleep 0.2
  done
}

# serves VERSION: the running node has this version.
serves() {
  eventually ready
  contains "$(curl --silent --fail http://127.0.0.1:6092/metrics)" "chronik_build_info{version=\"$1\"} 1"
}

# reports FOLDER VERSION
reports() {
  local program
  for program in "${programs[@]}"; do same "$("${nobody[@]}" "$1/$program" --version | awk '{ print $1, $NF }')" "$program $2"; done
}

# runs_by_hand FOLDER VERSION: without rights and without a configuration.
runs_by_hand() {
  local home server
  reports "$1" "$2"
  home=$("${nobody[@]}" mktemp -d)
  env --chdir "$home" "${nobody[@]}" "$1/chronik-server" start --log-level warn &
  server=$!
  serves "$2"
  write hello
  same "$(records)" hello
  kill "$server"
  wait "$server"
}

deb_install() { dpkg --install --force-confold "/mnt/$1/chronik.deb"; }
deb_remove() { dpkg --purge chronik; }
rpm_install() { rpm --upgrade --nodeps "/mnt/$1/chronik.rpm"; } # rpm does not know Debian's packages
rpm_remove() { rpm --erase chronik; }
forget() { rm -rf /var/lib/chronik /etc/chronik && userdel chronik; }

installs() {
  local program
  "$1_install" snapshot
  same "$(property ActiveState) $(property UnitFileState)" 'inactive disabled'
  reports /usr/bin "$snapshot"
  for program in "${programs[@]}"; do
    same "$(man --where "$program")" "/usr/share/man/man1/$program.1.gz"
    "${nobody[@]}" cat "/usr/share/bash-completion/completions/$program" /usr/share/zsh/*/"_$program" "/usr/share/fish/vendor_completions.d/$program.fish" >/dev/null
  done
  "${nobody[@]}" cat /usr/share/doc/chronik/docs/install.md >/dev/null
  same "$(systemd-analyze verify chronik.service 2>&1)" ''
  systemctl enable --now chronik
  serves "$snapshot"
  write one
}

upgrades() {
  local pid
  pid=$(property MainPID)
  echo '# edited' >>/etc/chronik/node.toml
  contains "$("$1_install" release 2>&1)" 'the node was not restarted'
  same "$(property MainPID) $(property UnitFileState)" "$pid enabled"
  same "$(tail -n 1 /etc/chronik/node.toml)" '# edited'
  reports /usr/bin "$release"
  write two
  systemctl restart chronik
  serves "$release"
  same "$(records)" 'one two'
}

removes() {
  "$1_remove"
  fails ready
  fails test -e /usr/bin/chronik-server
  fails test -L /etc/systemd/system/multi-user.target.wants/chronik.service
  same "$(stat --format '%U %a' /var/lib/chronik)" 'chronik 700'
  "$1_install" release
  systemctl start chronik
  serves "$release"
  same "$(records)" 'one two'
}

is_confined() {
  local status
  status=$(tr -d '\t' <"/proc/$(property MainPID)/status")
  contains "$status" "Uid:$(id -u chronik)"
  contains "$status" CapBnd:0000000000000000
  contains "$status" Seccomp:2
  systemd-analyze security --offline=true --threshold=20 /usr/lib/systemd/system/chronik.service | tail -n 1
  same "$(cat "/proc/$(property MainPID)/timerslack_ns")" 1000000
  contains "$(curl --silent --fail http://127.0.0.1:6092/metrics)" process_start_time_seconds
  contains "$(runuser -u chronik -- chronikctl --socket /var/lib/chronik/admin.sock topic list)" kept
  contains "$(chronikctl --socket /var/lib/chronik/admin.sock topic list)" kept
  fails "${nobody[@]}" chronikctl --socket /var/lib/chronik/admin.sock --timeout 1s topic list
}

# A refused system call would kill the node here, where the unit lets it fail with an error that the node might hide.
needs_no_refused_system_call() {
  override SystemCallErrorNumber=
  systemctl restart chronik
  eventually ready
  chronik-bench --duration 2s --acks all >/dev/null
  curl --silent --fail --output /dev/null 'http://127.0.0.1:6092/debug/pprof/profile?seconds=1'
  systemctl stop chronik
  same "$(property Result) $(property NRestarts)" 'success 0'
}

override() {
  mkdir -p /etc/systemd/system/chronik.service.d
  printf '%s\n' '[Service]' "$@" >/etc/systemd/system/chronik.service.d/override.conf
  systemctl daemon-reload
}

restarts_unless_an_operator_is_needed() {
  systemctl start chronik
  eventually ready
  systemctl kill --signal KILL chronik
  eventually has NRestarts 1
  eventually ready
  systemctl kill --signal QUIT chronik # Go ends as after a panic
  eventually has NRestarts 2
  eventually ready
  same "$(records)" 'one two'
  override Environment=CHRONIK_LOG_LEVEL=wrong
  fails systemctl restart chronik
  eventually has ActiveState failed
  same "$(property ExecMainStatus)" 2
}

start_waits_for_the_node() {
  override 'ExecStart=' 'ExecStart=/bin/sh -c "sleep 2; exec /usr/bin/chronik-server start --config /etc/chronik/node.toml"'
  systemctl restart chronik
  ready
  same "$(property ExecStartPost | grep -c 'code=exited ; status=0')" 2
}

# The other founders never start. A stop does not wait for the start, and the start ends without killing the node.
outlives_the_wait_for_its_peers() {
  override Environment=CHRONIK_DATA_DIR=/var/lib/chronik/founder Environment=CHRONIK_PEERS=1@127.0.0.1,2@127.0.0.2,3@127.0.0.3
  systemctl stop chronik
  systemctl start --no-block chronik
  eventually has SubState start-post
  eventually curl --silent --fail --output /dev/null http://127.0.0.1:6092/healthz
  timeout 20 systemctl stop chronik
  same "$(property Result)" success
  timeout 100 systemctl start chronik
  same "$(property SubState) $(property NRestarts)" 'running 0'
  fails ready
}

# The lines are those that the manual suggests.
takes_overrides() {
  override Environment=CHRONIK_BIND_KAFKA=127.0.0.1:992 {CapabilityBoundingSet,AmbientCapabilities}=CAP_NET_BIND_SERVICE
  systemctl restart chronik
  eventually ready
  contains "$(chronikctl -b 127.0.0.1:992 topic list)" kept
}

uses_another_directory_and_tls() {
  install -d -m 700 -o chronik -g chronik /srv/chronik
  chronikctl cert create-ca
  chronikctl cert create-node --id 1 --host localhost --host 127.0.0.1
  install -m 644 certs/ca.crt certs/node1.crt /etc/chronik
  install -m 600 -o chronik certs/node1.key /etc/chronik
  printf '%s\n' 'data_dir = "/srv/chronik"' '[tls]' 'ca = "ca.crt"' 'cert = "node1.crt"' 'key = "node1.key"' >/etc/chronik/node.toml
  override ReadWritePaths=/srv/chronik SystemCallErrorNumber=
  systemctl restart chronik
  eventually ready
  export CHRONIK_NEW_PASSWORD=a-password-for-tests CHRONIK_PASSWORD=a-password-for-tests
  chronikctl --socket /srv/chronik/admin.sock user create admin --superuser
  chronikctl --ca certs/ca.crt --user admin topic create secured
  unset CHRONIK_NEW_PASSWORD CHRONIK_PASSWORD
  rm -r /etc/systemd/system/chronik.service.d
}

# The operator has a user, a configuration and a unit, and the binary in /usr/local/bin.
takes_over_an_installation_by_hand() {
  useradd --system chronik
  mkdir /etc/chronik
  echo 'data_dir = "/var/lib/chronik"' >/etc/chronik/node.toml
  install /mnt/go-install/chronik-server /usr/local/bin
  printf '%s\n' '[Service]' User=chronik StateDirectory=chronik 'ExecStart=/usr/local/bin/chronik-server start --config /etc/chronik/node.toml' \
    '[Install]' WantedBy=multi-user.target >/etc/systemd/system/chronik.service
  systemctl enable --now chronik
  eventually ready
  write before
  contains "$("$1_install" release 2>&1)" 'overrides the unit of this package'
  same "$(cat /etc/chronik/node.toml)" 'data_dir = "/var/lib/chronik"'
  serves "$snapshot"
  rm /etc/systemd/system/chronik.service /usr/local/bin/chronik-server
  systemctl reenable chronik
  systemctl restart chronik
  serves "$release"
  same "$(records)" before
}

check() {
  "$@"
  echo "ok: $*"
}

mkdir archive
tar -x --strip-components 1 -C archive -f /mnt/release/chronik.tar.gz
ls archive/{docs/install.md,docs/reference/settings.md,man/chronik-server.1,completions/bash/chronikctl,deploy/package/chronik.service,deploy/monitoring/alerts.yml} >/dev/null
check runs_by_hand /tmp/archive "$release"
check runs_by_hand /mnt/go-install "$snapshot"

for format in deb rpm; do
  check installs "$format"
  check upgrades "$format"
  check removes "$format"
  if [ "$format" = deb ]; then
    check is_confined
    check needs_no_refused_system_call
    check restarts_unless_an_operator_is_needed
    check start_waits_for_the_node
    check outlives_the_wait_for_its_peers
    check takes_overrides
    check uses_another_directory_and_tls
  fi
  "${format}_remove"
  forget
  check takes_over_an_installation_by_hand "$format"
  "${format}_remove"
  forget
done
