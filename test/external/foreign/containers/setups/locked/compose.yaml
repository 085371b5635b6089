# As strict clusters run it: an unknown user, nowhere to write but the volume, and Kubernetes' service links.
services:
  kafka:
    image: ${IMAGE}
    user: "1000670000:1000670000"
    read_only: true
    cap_drop: [ALL]
    tmpfs: ["/tmp:noexec"]
    command: --port 19092 --flush os
    ports: ["127.0.0.1:19092:19092"]
    volumes: [data:/var/lib/millrace]
    environment:
      KAFKA_PORT: tcp://192.0.2.7:9092
      KAFKA_PORT_9092_TCP_ADDR: 192.0.2.7
      KAFKA_SERVICE_HOST: 192.0.2.7
      KAFKA_SERVICE_PORT_CLIENTS: 9092

volumes:
  data:
