#!/usr/bin/env bash
# Loads jars and what they need from Maven Central, unless DIR has them: scripts/need-jars.sh DIR GROUP:ARTIFACT:VERSION...
# DIR also gets configurations that keep the logs of these programs quiet.
set -euo pipefail
mkdir -p "$1"
dir=$(cd "$1" && pwd)
shift
exec 9>"$dir/lock"
flock 9
[ ! -f "$dir/complete" ] || exit 0
"$(dirname "$0")/need.sh" mvn=maven
{
  echo '<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>'
  echo '<groupId>chronik</groupId><artifactId>jars</artifactId><version>1</version><dependencies>'
  for coordinates; do
    IFS=: read -r group artifact version <<<"$coordinates"
    echo "<dependency><groupId>$group</groupId><artifactId>$artifact</artifactId><version>$version</version></dependency>"
  done
  echo '</dependencies></project>'
} >"$dir/pom.xml"
(cd "$dir" && mvn -q -B dependency:copy-dependencies -DoutputDirectory="$dir" >&2)
printf '%s\n' status=error rootLogger.level=error rootLogger.appenderRef.s.ref=S appender.s.type=Console appender.s.target=SYSTEM_ERR appender.s.name=S \
  appender.s.layout.type=PatternLayout 'appender.s.layout.pattern=%d %p %c %m%n' >"$dir/log4j2.properties"
printf '%s\n' log4j.rootLogger=ERROR,S log4j.appender.S=org.apache.log4j.ConsoleAppender log4j.appender.S.target=System.err \
  log4j.appender.S.layout=org.apache.log4j.SimpleLayout >"$dir/log4j.properties"
touch "$dir/complete"
