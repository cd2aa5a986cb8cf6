#!/bin/bash
# Stands for /etc/confluent/docker/run. The hooks beside it are empty unless the user has added to them; one that fails prevents the start.
set -e
hooks=$(dirname "$0")
# shellcheck source=/dev/null
. "$hooks/bash-config"
"$hooks/configure"
"$hooks/ensure"
exec "$hooks/launch"
