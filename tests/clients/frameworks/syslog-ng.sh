#!/usr/bin/env bash
# syslog-ng sends the lines that kcat reads from one topic to another, each batch in a transaction. It aborts none on purpose.
# Arguments: the directory of the unpacked packages, then those of java/Copier.java.
set -euo pipefail
root=$1 servers=$2 input=$3 output=$4 id=$6
state=$CHRONIK_NODES/syslog-ng
cat >"$state.conf" <<END
@version: current
log {
  source { stdin(flags(no-parse)); };
  destination {
    kafka-c(bootstrap-servers("$servers") topic("$output") message("\$MESSAGE") config("transactional.id" => "$id")
      sync-send(yes) batch-lines(50) batch-timeout(100) time-reopen(1) retries(1000));
  };
  flags(flow-control);
};
END
modules=$(dirname "$(find "$root" -name libkafka.so)")
LD_LIBRARY_PATH=$root/usr/lib/syslog-ng exec "$root/usr/sbin/syslog-ng" --foreground --stderr --no-caps --module-path "$modules" \
  --cfgfile "$state.conf" --persist-file "$state.persist" --pidfile "$state.process" --control "$state.ctl" \
  < <(exec setpriv --pdeathsig KILL kcat -C -E -q -u -b "$servers" -t "$input" -o beginning)
