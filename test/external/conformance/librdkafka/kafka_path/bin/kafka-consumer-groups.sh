#!/bin/sh
command=groups
. "$(dirname "$0")/command.sh"
