#!/usr/bin/env bash
# Fails if the module in the current directory calls code with a known vulnerability. Arguments are flags of govulncheck.
# If vuln.go.dev is unreachable, it uses a pinned version of the database's source, the Go module golang.org/x/vulndb.
set -euo pipefail

govulncheck=golang.org/x/vuln/cmd/govulncheck@v1.11.0
snapshot=v0.0.0-20261105234957-e22db6528018 # to update: go list -m golang.org/x/vulndb@latest
db=https://vuln.go.dev

if curl --fail --silent --show-error --max-time 10 --output /dev/null "$db/index/db.json"; then
  echo "Using the live database $db."
else
  stamp=${snapshot#*-}
  echo "Cannot reach $db. Using its snapshot of ${stamp:0:4}-${stamp:4:2}-${stamp:6:2}: vulnerabilities published later are NOT detected."
  (cd / && go mod download "golang.org/x/vulndb@$snapshot") # outside the module, so that go.sum does not change
  db=file://$(go env GOMODCACHE)/golang.org/x/vulndb@$snapshot/data/osv # govulncheck indexes a directory of reports itself
fi

# Go builds with the toolchain that go.mod names or a newer one, unless GOTOOLCHAIN forbids that.
installed=$(go env GOVERSION)
release=$({ echo "$installed"; sed -n 's/^toolchain //p' go.mod; } | sort -V | tail -n 1)
[[ $release == "$installed" ]] || echo "Checking for $release, as in go.mod. Binaries built with this machine's $installed are NOT covered."
GOVERSION=$release CGO_ENABLED=0 go run "$govulncheck" -db "$db" -show version "$@" ./...
