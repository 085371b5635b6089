# Writes a label of this pod's Kubernetes node to /run/millrace/rack.
set -euo pipefail
api=$KUBERNETES_SERVICE_HOST
[[ $api != *:* ]] || api=[$api]
node=$(curl --fail --silent --show-error --noproxy '*' --max-time 10 --retry 10 --retry-all-errors \
  --cacert /etc/millrace/api/ca.crt --header "Authorization: Bearer $(</etc/millrace/api/token)" \
  "https://$api:$KUBERNETES_SERVICE_PORT/api/v1/nodes/$NODE_NAME")
if [[ ! $node =~ \""$LABEL"\":\ *\"([^\"]+)\" ]]; then
  echo "millrace: the Kubernetes node $NODE_NAME has no label $LABEL: add it, or change racks.nodeLabel" >&2
  exit 1
fi
echo "${BASH_REMATCH[1]}" >/run/millrace/rack
