#!/bin/sh
# Even a purge keeps the data, and the user, so that no later account gets its id and with it the data.
set -eu

case $1 in
  remove | 0) ;; # of dpkg, of rpm
  *) exit 0 ;;
esac

if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || echo 'chronik: run systemctl daemon-reload' >&2
fi
echo 'chronik: the data in /var/lib/chronik and the user chronik are kept'
