#!/usr/bin/env bash
# Installs Helm and the control plane of Kubernetes, and tests the chart: tests/deploy/chart/run.sh [FLAG OF go test...]
set -euo pipefail
cd "$(dirname "$0")/../../.."

scripts/need.sh ip=iproute2 hostname
for wanted in helm=kubernetes-helm kubectl=kubernetes-client kube-apiserver=kubernetes-server etcd=etcd; do
  PATH=$PATH:$(scripts/need-conda.sh "${wanted%=*}" "${wanted#*=}")
done
if [ -z "${CHRONIK_TEST_TOOLS:-}" ]; then
  make test-tools
  export CHRONIK_TEST_TOOLS=$PWD/bin/test
fi
go test -tags deploy -count=1 -v -timeout 15m -parallel 3 "$@" ./tests/deploy/chart
