#!/bin/bash
# kafka-server-start [-daemon] [FILE] [--override SETTING=VALUE]... starts the node. Its health check reads the same settings.
set -eu
refuse() {
  echo "kafka-server-start: $1" >&2
  exit 2
}

daemon='' text=''
[ "${1-}" != -daemon ] || { daemon=1 && shift; }
if [[ $# != 0 && $1 != -* ]]; then
  # Kafka's images bring files at these paths. Chronik's defaults stand for them.
  [[ ! -e $1 && $1 =~ ^(/etc/kafka|(/opt|/opt/bitnami)?/kafka/config)(/kraft)?/server\.properties$ ]] ||
    text=$(cat -- "$1") || refuse "cannot read the settings; mount the file, or leave it out to use the KAFKA_ variables"
  setting=$'\n[[:blank:]]*[^#![:space:]]'
  [[ ! -e $1 || $'\n'${text#$'\xef\xbb\xbf'} =~ $setting ]] || echo "kafka-server-start: warning: ${1//[[:cntrl:]]/?} has no settings" >&2
  shift
fi
while [ $# != 0 ]; do
  [[ $1 != --override=* ]] || set -- --override "${1#*=}" "${@:2}"
  [[ $1 == --override && ${2-} == ?*=* && $2 != *$'\n'* ]] || refuse "after the file, only --override SETTING=VALUE is understood; for other flags, run chronik-server start"
  text+=$'\n\n'${2//\\/\\\\}
  shift 2
done

file=/run/kafka/server.properties
if [ "$text" ]; then
  (umask 077 && printf '%s\n' "$text" >$file) || refuse "cannot pass the settings on; mount a tmpfs with mode 1777 at ${file%/*}"
elif [ -e $file ]; then
  rm $file
fi

# Under this name, the node logs the lines that Testcontainers waits for.
[ "$daemon" ] || exec -a kafka-server-start chronik-server start
exec -a kafka-server-start chronik-server start &
