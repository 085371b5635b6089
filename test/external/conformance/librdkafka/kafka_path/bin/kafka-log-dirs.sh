#!/bin/sh
command=log-dirs
. "$(dirname "$0")/command.sh"
