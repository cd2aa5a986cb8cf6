#!/bin/sh
# Creates the user and the data directory. It neither starts nor restarts the node: a first start with the default configuration founds a
# cluster, and the nodes of a cluster must restart one at a time.
set -eu

case $1 in
  configure) upgrade=${2:+yes} ;; # dpkg names the previous version
  1) upgrade= ;;                  # rpm counts the installed versions
  [2-9]) upgrade=yes ;;
  *) exit 0 ;;
esac

if ! getent passwd chronik >/dev/null; then
  getent group chronik >/dev/null || groupadd --system chronik
  useradd --system --gid chronik --home-dir /var/lib/chronik --no-create-home --shell /usr/sbin/nologin --comment 'Chronik node' chronik
fi
[ -e /var/lib/chronik ] || install -d -m 700 -o chronik -g "$(id -g chronik)" /var/lib/chronik

[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || echo 'chronik: run systemctl daemon-reload' >&2

if [ -f /etc/systemd/system/chronik.service ]; then
  echo 'chronik: /etc/systemd/system/chronik.service overrides the unit of this package. To switch, see /usr/share/doc/chronik/docs/install.md'
fi
if systemctl is-active --quiet chronik; then
  echo 'chronik: the node was not restarted. When the cluster can spare it, run: systemctl restart chronik'
elif [ -z "$upgrade" ]; then
  echo 'chronik: edit /etc/chronik/node.toml, then run: systemctl enable --now chronik'
fi
