#!/bin/sh
# Stops and disables the service when the package is removed, but not when it is upgraded.
set -eu

case $1 in
  remove | 0) ;; # of dpkg, of rpm
  *) exit 0 ;;
esac

if [ -d /run/systemd/system ]; then
  # An operator's own unit of the same name may run another binary.
  case $(systemctl show --property=ExecStart chronik) in
    *path=/usr/bin/chronik-server*) systemctl disable --now chronik ;;
  esac
elif command -v systemctl >/dev/null && [ ! -e /etc/systemd/system/chronik.service ]; then
  systemctl disable chronik
fi
