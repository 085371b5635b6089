echo ran >>/bitnami/kafka/first_start.log
