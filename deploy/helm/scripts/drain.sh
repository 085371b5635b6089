# Runs before an upgrade or a rollback, and empties the pods that it is about to remove.
exit_at_first_install
millrace rebalance --command-config "$client_file" --drain "$REPLICAS.."
