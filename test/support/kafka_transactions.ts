import { startBroker } from "../../engine/embed/index.ts";
import { producerAt } from "./testing/clients.ts";

/** A Kafka client's transactions in the database that is open at `dir`. */
export async function transactionsIn(dir: string) {
  const broker = await startBroker({ dir, port: 0 });
  const producers = new Map<string, Awaited<ReturnType<typeof producerAt>>>();
  return {
    /** Writes one batch per value to the topic `t`, and leaves the transaction open. */
    async begin(values: readonly string[], transactionalId = "other") {
      const config = { transactionalId, idempotent: true, maxInFlightRequests: 1, transactionTimeout: 600_000 };
      const producer = producers.get(transactionalId) ?? (await producerAt([`127.0.0.1:${broker.port}`], config));
      producers.set(transactionalId, producer);
      const transaction = await producer.transaction();
      for (const value of values) {
        await transaction.send({ topic: "t", messages: [{ key: "a", value: JSON.stringify(value) }] });
      }
      return transaction;
    },
    async [Symbol.asyncDispose](): Promise<void> {
      for (const producer of producers.values()) await producer.disconnect();
      await broker.close();
    },
  };
}
