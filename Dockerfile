# Takes the variables of the apache/kafka, confluentinc/cp-kafka and bitnami/kafka images:
# see docs/reference/container-image.md.
FROM node:26-bookworm AS build
WORKDIR /src
COPY package.json package-lock.json ./
RUN npm ci --omit=dev --ignore-scripts --no-audit --no-fund
COPY . .
ARG MILLRACE_COMMIT
RUN npm run compile

FROM debian:bookworm-slim AS system
# Health checks and init jobs that were written for Kafka's images use curl and nc. Add other packages here.
RUN apt-get update && apt-get install -y --no-install-recommends curl netcat-openbsd
COPY deploy/container/ engine/cli/kafka_scripts/names.txt /usr/local/lib/millrace/
RUN /usr/local/lib/millrace/install.sh && /usr/local/lib/millrace/prune.sh

# Files that a layer removes still count, so the image starts from a copy.
FROM scratch
COPY --from=system / /
COPY --from=build /src/build/millrace /usr/local/bin/millrace
USER 1000
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
ENV MILLRACE_DEFAULT_LOG_DIRS=/var/lib/millrace MILLRACE_DEFAULT_LISTENERS=PLAINTEXT://localhost:9092
ENV MILLRACE_DEFAULT_HOST=0.0.0.0
# Otherwise Bun discards compiled code while the broker is idle.
ENV BUN_IDLE_GC_SECONDS=0
VOLUME /var/lib/millrace
# For clients; for the page, which asks for the token in the log; for health checks and metrics.
EXPOSE 9092 9480 9644
HEALTHCHECK --interval=5s --start-period=60s CMD ["curl", "-fsS", "--noproxy", "*", "http://127.0.0.1:9644/readyz"]
ENTRYPOINT ["/usr/local/lib/millrace/entrypoint.sh"]
CMD ["serve", "--from-environment", "--metrics-port", "0.0.0.0:9644", "--page-port", "0.0.0.0:9480"]
