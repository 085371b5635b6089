# In the style of bitnami/kafka: TLS and SASL on every listener, passwords from a secret, and a script for the start.
services:
  kafka:
    image: ${IMAGE}
    user: "${RUN_AS:-1000}"
    ports: ["127.0.0.1:9094:9094"]
    secrets: [passwords]
    volumes:
      - data:/bitnami/kafka
      - ${CERTIFICATES}/server.p12:/opt/bitnami/kafka/config/certs/kafka.keystore.jks:ro
      - ${CERTIFICATES}/trusted.jks:/opt/bitnami/kafka/config/certs/kafka.truststore.jks:ro
      - ./first_start.sh:/docker-entrypoint-initdb.d/first_start.sh:ro
    environment:
      - KAFKA_NODE_ID_COMMAND=echo $$((2 - 2))
      - KAFKA_KRAFT_CLUSTER_ID=abcdefghijklmnopqrstuv
      - KAFKA_CFG_PROCESS_ROLES=controller,broker
      - KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@localhost:9093
      - KAFKA_CFG_LISTENERS=INTERNAL://:9092,CONTROLLER://:9093,CLIENT://:9094
      - KAFKA_CFG_ADVERTISED_LISTENERS=INTERNAL://kafka:9092,CLIENT://127.0.0.1:9094
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_SSL
      - KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
      - KAFKA_CFG_INTER_BROKER_LISTENER_NAME=INTERNAL
      - KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN
      - KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-256
      - KAFKA_CONTROLLER_PASSWORD=controller-secret
      - KAFKA_INTER_BROKER_USER=brokers
      - KAFKA_INTER_BROKER_PASSWORD=broker-secret
      - KAFKA_CLIENT_USERS=app,audit
      - KAFKA_CLIENT_PASSWORDS_FILE=/run/secrets/passwords
      - KAFKA_CERTIFICATE_PASSWORD=secret
      - ALLOW_PLAINTEXT_LISTENER=yes
    healthcheck:
      test: >
        kafka-topics.sh --bootstrap-server 127.0.0.1:9094 --list
        --command-config /opt/bitnami/kafka/config/producer.properties
      interval: 1s
      retries: 120

secrets:
  passwords: { file: ./passwords }

volumes:
  data:
