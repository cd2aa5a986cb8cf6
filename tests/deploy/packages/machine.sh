#!/usr/bin/env bash
# Runs a command as root on a disposable copy of this machine, with systemd as process 1: machine.sh FOLDER COMMAND...
# The copy is an overlay in memory with its own processes, cgroups and network. It has none of this machine's services, and FOLDER is its /mnt.
set -euo pipefail
export PATH=/usr/sbin:/usr/bin:/sbin:/bin

# enter FOLDER ROOT: makes the copy this process's root.
enter() {
  local root=$2/root device
  mount -t tmpfs tmpfs "$2"
  mkdir "$2/upper" "$2/work" "$root"
  mount -t overlay overlay -o "lowerdir=/,upperdir=$2/upper,workdir=$2/work" "$root"
  mount --bind -o ro "$1" "$root/mnt"
  mount -t proc proc "$root/proc"
  mount --bind -o ro "$root/proc/sys" "$root/proc/sys"
  mount -t sysfs -o ro sysfs "$root/sys"
  mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
  mount -t tmpfs tmpfs "$root/tmp"
  mount -t tmpfs -o mode=755 tmpfs "$root/run"
  mount -t tmpfs -o mode=755 tmpfs "$root/dev"
  for device in null zero full random urandom tty; do cp -a "/dev/$device" "$root/dev"; done
  ln -s pts/ptmx "$root/dev/ptmx"
  mkdir "$root/old"
  cd "$root"
  pivot_root . old
  umount --lazy /old
}

# boot: starts systemd with the journal as its only service.
boot() {
  local target
  find /lib/systemd/system /etc/systemd/system -mindepth 1 -maxdepth 1 ! -name systemd-journald.service ! -name systemd-journald.socket -exec rm -r {} +
  rm -rf {/lib,/etc,/usr/local/lib}/systemd/system-generators /usr/local/lib/systemd/system /etc/init.d /etc/dpkg/dpkg.cfg.d
  for target in sysinit basic multi-user network-online; do printf '[Unit]\n' >"/lib/systemd/system/$target.target"; done
  echo 'Wants=systemd-journald.service' >>/lib/systemd/system/multi-user.target
  rm -f /var/lib/man-db/auto-update # or dpkg would index all manual pages
  ip link set lo up
  exec env -i container=test setpriv --bounding-set -sys_boot,-sys_module,-sys_rawio,-sys_time,-syslog /lib/systemd/systemd --unit=multi-user.target
}

if [ $$ = 1 ]; then
  enter "$@"
  boot
fi

folder=$1
shift
hierarchy=$(findmnt --types cgroup2 --first-only --noheadings --output TARGET)
cgroup=$hierarchy$(sed -n 's/^0:://p' /proc/self/cgroup)/chronik-test-$$
layers=$(mktemp -d)
mkdir "$cgroup"
(
  echo "$BASHPID" >"$cgroup/cgroup.procs"
  exec unshare --mount --pid --net --uts --ipc --cgroup --fork --kill-child "$0" "$folder" "$layers"
) &
machine=$!

destroy() {
  kill -KILL "$machine" || true
  wait "$machine" 2>/dev/null || true
  while grep -q 'populated 1' "$cgroup/cgroup.events"; do sleep 0.1; done
  find "$cgroup" -depth -type d -exec rmdir {} +
  rmdir "$layers"
}
trap destroy EXIT

until init=$(pgrep --parent "$machine" --exact systemd) && [ -S "/proc/$init/root/run/systemd/private" ]; do
  if ! kill -0 "$machine" || [ "$SECONDS" -gt 60 ]; then
    echo 'systemd did not start' >&2
    exit 1
  fi
  sleep 0.2
done
nsenter --target "$init" --mount --pid --net --uts --ipc --cgroup env -i PATH="$PATH" HOME=/tmp LC_ALL=C "$@"
