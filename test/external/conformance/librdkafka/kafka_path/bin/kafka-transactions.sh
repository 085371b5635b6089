#!/bin/sh
command=transactions
. "$(dirname "$0")/command.sh"
