import type { KafkaConnection } from "../kafka/kafka_connection.ts";
import type { Exposition } from "./exposition.ts";
import type { RequestTimes } from "../kafka/request_times.ts";

/** Spelled as by the JMX exporter. In a summary, Prometheus would normalize "0.50" to "0.5". */
const QUANTILES = ["0.50", "0.75", "0.95", "0.98", "0.99", "0.999"];

export function addRequests(exposition: Exposition, meter: RequestTimes, nowMs: number): void {
  const start = "kafka_network_requestmetrics";
  const total = exposition.counter(`${start}_requests_total`, "Completed requests");
  const quantiles = exposition.family(`${start}_totaltimems`, "untyped", "Request latency, in ms");
  const count = exposition.family(`${start}_totaltimems_count`, "untyped", "Completed requests");
  const sum = exposition.family(`${start}_totaltimems_sum`, "untyped", "Sum of request latencies, in ms");
  for (const { responded, name: request, times } of meter.kinds()) {
    total.add(responded, { request });
    count.add(responded, { request });
    sum.add(times.sumMs, { request });
    for (const quantile of QUANTILES) {
      const tookMs = times.quantileMs(Number(quantile), nowMs);
      if (!Number.isNaN(tookMs)) quantiles.add(tookMs, { request, quantile });
    }
  }
}

/** Kafka has broker-wide queues. Here requests and responses queue per connection, so they are summed. */
export function addQueues(exposition: Exposition, connections: Iterable<KafkaConnection>): void {
  let requests = 0;
  let responses = 0;
  const parked = new Map([
    ["Produce", 0],
    ["Fetch", 0],
  ]);
  for (const { calls, hasWaitingRequest, isSending } of connections) {
    if (hasWaitingRequest) requests++;
    if (isSending) responses++;
    for (const {
      api: { name },
      reply,
    } of calls) {
      if (reply !== null) responses++;
      else if (parked.has(name)) parked.set(name, parked.get(name)! + 1);
    }
  }
  const channel = "kafka_network_requestchannel";
  exposition.gauge(`${channel}_requestqueuesize`, "Connections whose next request waits").add(requests);
  exposition.gauge(`${channel}_responsequeuesize`, "Responses that are not sent yet").add(responses);
  const purgatory = exposition.gauge(
    "kafka_server_delayedoperationpurgatory_purgatorysize",
    "Requests that wait for records, replicas or the disk",
  );
  for (const [delayedOperation, count] of parked) purgatory.add(count, { delayedOperation });
}
