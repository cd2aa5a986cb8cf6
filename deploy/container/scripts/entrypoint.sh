#!/bin/bash
# The entry point of the image. It runs a first argument that names a program, and passes any other to chronik-server.
if [[ ${1-} == */* && $1 != -* ]] || type -P -- "${1-}" >/dev/null; then
  exec "$@"
fi
exec chronik-server "$@"
