#!/bin/sh
command=acls
. "$(dirname "$0")/command.sh"
