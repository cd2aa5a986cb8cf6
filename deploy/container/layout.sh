#!/bin/sh
# Adds everything but the programs to the file system of the image: layout.sh ROOT. The Dockerfile runs it at the top of the repository.
set -eu
root=$1

install -D -m 644 LICENSE "$root/usr/share/doc/chronik/LICENSE"
install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs/ca-certificates.crt"
printf '%s\n' 'root:x:0:0::/:/sbin/nologin' 'chronik:x:1000:1000::/home/chronik:/sbin/nologin' >"$root/etc/passwd"
printf '%s\n' 'root:x:0:' 'chronik:x:1000:' >"$root/etc/group"
install -d -m 1777 "$root/tmp"

# A new volume takes the owner of the directory that it covers, so these are the places where Compose files for Kafka mount one.
# Group 0 is for platforms that run a container as an arbitrary user of that group.
for dir in home/chronik var/lib/chronik var/lib/chronik/data var/lib/kafka var/lib/kafka/data tmp/kafka-logs tmp/kraft-combined-logs; do
  install -d -m 770 -o 1000 -g 0 "$root/$dir"
done
