# For the jobs. Pod N has the node IDs N, 1000 + N, 2000 + N and so on.
ids_per_slot=1000
brokers_max=64

# Prints the ID ranges of the pods from $1 to $2.
ids_of_pods() {
  local slot ranges=()
  for ((slot = 0; slot < brokers_max; slot++)); do
    ranges+=("$((slot * ids_per_slot + $1))..$((slot * ids_per_slot + $2))")
  done
  (IFS=, && echo "${ranges[*]}")
}

kept_pods=$(ids_of_pods 0 $((REPLICAS - 1)))
removed_pods=$(ids_of_pods "$REPLICAS" $((ids_per_slot - 1)))
surplus_brokers=$((BROKERS_PER_POD * ids_per_slot))..
