# Runs after an upgrade or a rollback has changed the StatefulSet.
millrace cluster remove "$REPLICAS.." --command-config "$client_file"
if [[ $HAS_GROWN == true ]]; then
  millrace rebalance --command-config "$client_file" --undrain "0..$((REPLICAS - 1))" --wait-for-brokers "$REPLICAS"
fi
