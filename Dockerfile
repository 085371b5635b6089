# Takes the variables of Apache Kafka's image: KAFKA_LISTENERS, KAFKA_ADVERTISED_LISTENERS, CLUSTER_ID ...
FROM node:22-bookworm AS build
WORKDIR /src
COPY package.json package-lock.json ./
RUN npm ci --omit=dev --ignore-scripts --no-audit --no-fund
COPY . .
RUN npm run compile

FROM debian:bookworm-slim
# The same user id as in Kafka's image, and its folder too, so that its volumes can be used.
RUN useradd --uid 1000 --create-home millrace && install -d -o millrace /var/lib/millrace /var/lib/kafka/data
COPY --from=build /src/build/millrace /usr/local/bin/millrace
USER 1000
ENV MILLRACE_DEFAULT_LOG_DIRS=/var/lib/millrace MILLRACE_DEFAULT_LISTENERS=PLAINTEXT://localhost:9092
# Otherwise Bun discards compiled code while the broker is idle.
ENV BUN_IDLE_GC_SECONDS=0
VOLUME /var/lib/millrace
# For clients; for the page, which asks for the token in the log; for health checks and metrics.
EXPOSE 9092 9480 9644
# With BUN_BE_BUN the file is plain Bun: the image needs no curl.
HEALTHCHECK --start-period=60s CMD ["env", "BUN_BE_BUN=1", "millrace", "-e", "process.exit((await fetch('http://127.0.0.1:9644/health')).ok ? 0 : 1)"]
ENTRYPOINT ["millrace"]
CMD ["serve", "--from-environment", "--metrics-port", "0.0.0.0:9644", "--page-port", "0.0.0.0:9480"]
