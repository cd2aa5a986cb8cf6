#!/usr/bin/env bash
# Prints the version of the packages of the current directory's commit: 1.2.3 at the tag v1.2.3, and else the last such tag (or 0.0.0) with
# the time and the commit, as in 1.2.3+git20260102030405.01234567. For dpkg and rpm, that is newer than 1.2.3 and older than the next release.
set -euo pipefail

commit=$(git rev-parse --verify HEAD)
changes=$(git status --porcelain --untracked-files=no)
tag=$(git describe --tags --abbrev=0 --match 'v[0-9]*' 2>/dev/null) || tag=
if [[ -n $tag && ! $tag =~ ^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.]+)?$ ]]; then
  echo "the tag $tag is no version like v1.2.3 or v1.2.3-rc.1" >&2
  exit 1
fi

if [[ -n $tag && -z $changes && $(git rev-parse "$tag^{commit}") == "$commit" ]]; then
  echo "${tag#v}"
else
  tag=${tag:-v0.0.0}
  echo "${tag#v}+git$(TZ=UTC git log -1 --no-show-signature --format=%cd --date=format-local:%Y%m%d%H%M%S).${commit:0:8}${changes:+.dirty}"
fi
