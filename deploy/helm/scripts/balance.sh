# Runs after an upgrade or a rollback has changed the StatefulSet. A pod that stays removes its own surplus brokers, and
# fills its new ones.
millrace cluster remove "$removed_pods" --command-config "$client_file"
if [[ $HAS_GROWN == true ]]; then
  millrace rebalance --command-config "$client_file" --undrain "$kept_pods" \
    --wait-for-brokers $((REPLICAS * BROKERS_PER_POD))
fi
