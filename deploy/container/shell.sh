#!/bin/sh
# Adds static bash and BusyBox, with their notices, to the file system of the image: shell.sh ROOT [ARCHITECTURE].
# It uses the installed packages if they fit the architecture. Otherwise it downloads them, and installs nothing on this machine.
set -eu
root=$1
work=$(mktemp -d)
trap '[ $? = 0 ] || echo "cannot add a shell to the image: install the Debian packages bash-static and busybox-static, or let apt-get download them" >&2; rm -rf "$work"' EXIT
arch=${2:-$(dpkg --print-architecture)}
doc=$root/usr/share/doc
# shellcheck disable=SC2016 # fields of dpkg
fields='${Package} ${Version}: source ${source:Package} ${source:Version}, built with ${Built-Using}\n'

apt() {
  apt-get -qq -o APT::Architecture="$arch" -o APT::Architectures="$arch" -o APT::Sandbox::User=root \
    -o Dir::State::Lists="$work/lists" -o Dir::State::status=/dev/null -o Dir::Cache="$work" "$@"
}

# shellcheck disable=SC2016 # a field of dpkg
if [ "$(dpkg-query -W -f '${db:Status-Status} ' "bash-static:$arch" "busybox-static:$arch" 2>/dev/null)" = 'installed installed ' ]; then
  from=
  versions=$(dpkg-query -W -f "$fields" "bash-static:$arch" "busybox-static:$arch")
else
  from=$work/files
  mkdir -p "$work/lists/partial"
  apt update
  (cd "$work" && apt download bash-static busybox-static)
  for deb in "$work"/*.deb; do dpkg-deb --extract "$deb" "$from"; done
  versions=$(for deb in "$work"/*.deb; do dpkg-deb -W --showformat "$fields" "$deb"; done)
fi

bin=$from/usr/bin
[ -e "$bin/bash-static" ] || bin=$from/bin
install -D -m 755 "$bin/bash-static" "$root/usr/bin/bash"
bin=$from/usr/bin
[ -e "$bin/busybox" ] || bin=$from/bin
install -m 755 "$bin/busybox" "$root/usr/bin/busybox"
mkdir -p "$root/usr/sbin"
ln -sfn usr/bin "$root/bin"
# Not BusyBox's shell: that prefers its own nc, which lacks -z, to the one on the PATH.
ln -sf bash "$root/usr/bin/sh"
for name in '[' awk base64 basename cat chgrp chmod chown clear cmp cp cut date dd df diff dirname du echo egrep env expr false find free getopt grep gunzip \
  gzip head hostname id ifconfig ip kill killall less ln ls md5sum mkdir mkfifo mktemp more mv netstat nproc nslookup od paste pidof ping printf ps pwd \
  readlink realpath rev rm rmdir sed seq sha256sum sleep sort stat sync tac tail tar tee telnet test top touch tr true tty uname uniq vi watch wc wget \
  which whoami xargs yes; do
  ln -sf busybox "$root/usr/bin/$name"
done

for package in bash-static busybox-static; do
  install -D -m 644 "$from/usr/share/doc/$package/copyright" "$doc/$package/copyright"
done
install -D -m 644 -t "$root/usr/share/common-licenses" /usr/share/common-licenses/GPL-2 /usr/share/common-licenses/GPL-3 /usr/share/common-licenses/LGPL-2.1
install -D -m 644 deploy/container/SOURCES "$doc/chronik/SOURCES"
echo "$versions" >>"$doc/chronik/SOURCES"
