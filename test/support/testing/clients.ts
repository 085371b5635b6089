/** KafkaJS clients with short retry backoffs. */
import { Kafka, Partitioners, logLevel } from "kafkajs";
import type { ProducerConfig } from "kafkajs";

const RETRY = { initialRetryTime: 5, maxRetryTime: 200, retries: 300 };

export function kafkaAt(brokers: string[]): Kafka {
  return new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: RETRY, connectionTimeout: 60_000 });
}

export async function connected<Client extends { connect(): Promise<void>; disconnect(): Promise<void> }>(
  client: Client,
) {
  await client.connect();
  return Object.assign(client, { [Symbol.asyncDispose]: () => client.disconnect() });
}

export function producerAt(brokers: string[], config: ProducerConfig = {}) {
  return connected(
    kafkaAt(brokers).producer({ createPartitioner: Partitioners.DefaultPartitioner, retry: RETRY, ...config }),
  );
}

export function adminAt(brokers: string[]) {
  return connected(kafkaAt(brokers).admin());
}
