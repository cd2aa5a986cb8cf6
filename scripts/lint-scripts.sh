#!/usr/bin/env bash
# Checks shell scripts with ShellCheck, Python with Ruff, and Python that is not a test with mypy. Files that are older than these checks are exempt.
set -euo pipefail
cd "$(dirname "$0")/.."

exempt=9e56dad2 # the files of this commit
tools=(ruff==0.17.8 mypy==2.5.0)

git cat-file -e "$exempt^{commit}" || { echo "this clone lacks commit $exempt: run git fetch --unshallow" >&2; exit 1; }
added=$(git -c core.quotePath=false diff -l0 --find-renames --diff-filter=A --name-only "$exempt")
untracked=$(git -c core.quotePath=false ls-files --others --exclude-standard)

shell=(.ci/run) python=() typed=()
while read -r file; do
  [ -f "$file" ] || continue
  first=$(head -n 1 "$file" | tr -d '\0')
  if [[ $file == *.sh || $first =~ ^#!.*[/\ ](ba|da)?sh( |$) ]]; then
    shell+=("$file")
  elif [[ $file == *.py || $first == '#!'*python* ]]; then
    python+=("$file")
    [[ $file == tests/* || ${file##*/} == test_* || $file == *_test.py ]] || typed+=("$file")
  fi
done <<<"$added"$'\n'"$untracked"
echo "scripts: ${#shell[@]} for ShellCheck, ${#python[@]} for Ruff, ${#typed[@]} for mypy"

scripts/need.sh shellcheck
shellcheck --external-sources --source-path=SCRIPTDIR "${shell[@]}"

[ ${#python[@]} -gt 0 ] || exit 0
venv=.venv/lint
if [ "${tools[*]}" != "$(cat "$venv/installed" 2>/dev/null)" ]; then
  python3 -m venv --clear "$venv"
  "$venv/bin/pip" install --quiet --disable-pip-version-check "${tools[@]}"
  echo "${tools[*]}" >"$venv/installed"
fi
"$venv/bin/ruff" check --no-cache "${python[@]}"
# One at a time, because scripts in different folders may have the same name. They may import and call the exempt files.
for file in ${typed[@]+"${typed[@]}"}; do
  "$venv/bin/mypy" --strict --follow-imports=silent --allow-untyped-calls --cache-dir "$venv/cache" "$file"
done
