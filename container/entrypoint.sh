#!/bin/sh
# The image's entry point. It takes a Millrace command, flags for `serve`, or any other program.
case "${1-serve}" in
  # `groups` is also a program of coreutils.
  -h | --help | --version | groups) exec millrace "$@" ;;
  -*) exec millrace serve "$@" ;;
  */*) exec "$@" ;;
esac
[ $# -gt 0 ] || exec millrace serve
command -v "$1" >/dev/null && exec "$@"
exec millrace "$@"
