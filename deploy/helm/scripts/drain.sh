# Runs before an upgrade or a rollback, and empties the brokers that it is about to remove. A pod would drain its surplus
# brokers by itself, but only after the services have lost their ports.
exit_at_first_install
millrace rebalance --command-config "$client_file" --drain "$removed_pods,$surplus_brokers"
