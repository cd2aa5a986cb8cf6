#!/bin/sh
# Adds everything but Chronik's programs to the file system of the image: layout.sh ROOT [ARCHITECTURE]. The Dockerfile runs it at the top
# of the repository. It needs root, and Debian or a system derived from it.
set -eu
mkdir -p "$1"
root=$(realpath "$1")
here=deploy/container

sh $here/shell.sh "$root" "${2:-}"
install -D -m 644 LICENSE "$root/usr/share/doc/chronik/LICENSE"
install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs/ca-certificates.crt"
# appuser is the name in the images of Apache and Confluent.
printf '%s:/bin/sh\n' 'root:x:0:0::/' 'chronik:x:1000:1000::/home/chronik' 'appuser:x:1000:1000::/home/chronik' >"$root/etc/passwd"
printf '%s\n' 'root:x:0:' 'chronik:x:1000:' 'appuser:x:1000:' >"$root/etc/group"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
install -d -m 1777 "$root/tmp" "$root/run/kafka"

# A new volume takes the owner of the directory that it covers, so these are the places where Compose files for Kafka mount one.
# Group 0 is for platforms that run a container as an arbitrary user of that group. Any other user must reach a volume of its own.
for dir in home/chronik var/lib/chronik var/lib/chronik/data var/lib/kafka var/lib/kafka/data tmp/kafka-logs tmp/kraft-combined-logs \
  bitnami bitnami/kafka bitnami/kafka/data kafka kafka/data etc/kafka etc/confluent/docker; do
  install -d -m 771 -o 1000 -g 0 "$root/$dir"
done

# link TARGET PATH... makes relative links, which also hold outside a container.
link() {
  target=$1
  shift
  for path; do
    [ -d "$root/${path%/*}" ] || mkdir -p "$root/${path%/*}"
    ln -rsf "$root/$target" "$root/$path"
  done
}

# tool TARGET NAME gives a program the name of one of Kafka's tools, wherever an image of Kafka has it.
tool() {
  for dir in usr/bin opt/kafka/bin opt/bitnami/kafka/bin; do link "$1" "$dir/$2" "$dir/$2.sh"; done
}

for name in nc timeout; do install -m 755 $here/scripts/$name.sh "$root/usr/bin/$name"; done
for name in kafka-server-start zookeeper-server-start; do
  install -D -m 755 $here/scripts/$name.sh "$root/usr/libexec/$name"
  tool usr/libexec/$name $name
done
for name in topics console-producer console-consumer consumer-groups broker-api-versions storage acls cluster configs delete-records dump-log features \
  get-offsets leader-election log-dirs metadata-quorum reassign-partitions producer-perf-test consumer-perf-test transactions; do
  tool usr/local/bin/chronikctl kafka-$name
done
link usr/local/bin/chronikctl usr/bin/cub

# Copies, because a file that is mounted over a link would replace the script under all its names.
copy() {
  script=$1
  shift
  for path; do install -D -m 755 "$here/scripts/$script" "$root/$path"; done
}
copy entrypoint.sh docker-entrypoint.sh entrypoint.sh __cacert_entrypoint.sh opt/bitnami/scripts/kafka/entrypoint.sh
copy launch.sh etc/confluent/docker/launch etc/kafka/docker/run etc/kafka/docker/launch run.sh opt/bitnami/scripts/kafka/run.sh usr/bin/start-kafka.sh
copy run.sh etc/confluent/docker/run

# Testcontainers and many Compose files edit these.
for name in bash-config configure ensure; do
  install -m 775 -o 1000 -g 0 /dev/null "$root/etc/confluent/docker/$name"
  echo '#!/bin/bash' >"$root/etc/confluent/docker/$name"
done
install -m 664 -o 1000 -g 0 /dev/null "$root/etc/kafka/kafka.properties"
