# Runs before an upgrade, because a StatefulSet replaces its first pod without asking whether the others are ready.
exit_at_first_install
url="http://${BOOTSTRAP%:*}:9644/readyz?strict"
until response=$(curl --fail-with-body --silent --show-error --max-time 5 --noproxy '*' "$url" 2>&1); do
  ((SECONDS < 15)) || fail "no node can stop safely now: repair the cluster, with --no-hooks if that takes an upgrade: $response"
  sleep 1
done
# This upgrade would succeed without replacing any pod.
[[ $IS_HELD != true ]] || fail "a pod was not ready when this upgrade began: run it again, or repair the pod with --no-hooks"
