# Takes the variables of the apache/kafka, confluentinc/cp-kafka and bitnami/kafka images: see docs/containers.md.
FROM node:22-bookworm AS build
WORKDIR /src
COPY package.json package-lock.json ./
RUN npm ci --omit=dev --ignore-scripts --no-audit --no-fund
COPY . .
RUN npm run compile

FROM debian:bookworm-slim
# Health checks and init jobs that were written for Kafka's images use these.
RUN apt-get update \
  && apt-get install -y --no-install-recommends curl netcat-openbsd \
  && rm -rf /var/lib/apt/lists/*
COPY container/ engine/cli/kafka_scripts/names.txt /usr/local/lib/millrace/
RUN /usr/local/lib/millrace/install.sh
COPY --from=build /src/build/millrace /usr/local/bin/millrace
USER 1000
ENV MILLRACE_DEFAULT_LOG_DIRS=/var/lib/millrace MILLRACE_DEFAULT_LISTENERS=PLAINTEXT://localhost:9092
# Otherwise Bun discards compiled code while the broker is idle.
ENV BUN_IDLE_GC_SECONDS=0
VOLUME /var/lib/millrace
# For clients; for the page, which asks for the token in the log; for health checks and metrics.
EXPOSE 9092 9480 9644
HEALTHCHECK --start-period=60s CMD ["curl", "--fail", "--silent", "--noproxy", "*", "http://127.0.0.1:9644/health"]
ENTRYPOINT ["/usr/local/lib/millrace/entrypoint.sh"]
CMD ["serve", "--from-environment", "--metrics-port", "0.0.0.0:9644", "--page-port", "0.0.0.0:9480"]
