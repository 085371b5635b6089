# Sourced by the scripts beside it: runs the `millrace` command "$command" in the place of a script of Kafka's.
root=$(cd -P "$(dirname "$0")/../../../../../.." && pwd) || exit 1
[ -n "$MILLRACE_BUN" ] && exec "$MILLRACE_BUN" "$root/engine/cli/main.ts" "$command" "$@"
exec node "$root/engine/cli/launcher.mjs" "$command" "$@"
