#!/bin/sh
command=get-offsets
. "$(dirname "$0")/command.sh"
