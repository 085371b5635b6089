/** The compared clients, behind one interface. Each waits for all in-sync replicas, and uses idempotence if it can. */
import type * as Millrace from "../../engine/embed/index.ts";

export const VALUE = "x".repeat(100);

export interface Client {
  append(count: number): Promise<unknown>;
  /** Reads the first `count` records, and decodes their values. */
  read(count: number): Promise<void>;
}

export async function connect(target: string): Promise<Millrace.Connection> {
  const name = "millrace";
  return ((await import(name)) as typeof Millrace).connect(target);
}

function recordsOf(count: number): { value: string }[] {
  return Array.from({ length: count }, () => ({ value: VALUE }));
}

function requireValue(value: string | undefined): void {
  if (value?.length !== VALUE.length) throw new Error(`read ${value}`);
}

export const CLIENTS: Record<string, (address: string, topic: string) => Promise<Client>> = {
  async millrace(address, name) {
    const topic = await (await connect(`kafka://${address}`)).topic(name, { values: "text" });
    return {
      append: (count) => (count === 1 ? topic.append({ value: VALUE }) : topic.append(recordsOf(count))),
      async read(count) {
        for await (const { value } of topic.read({ to: count })) requireValue(value);
      },
    };
  },

  async platformatic(address, topic) {
    const { Consumer, Producer, stringDeserializers, stringSerializers } = await import("@platformatic/kafka");
    const common = { clientId: "bench", bootstrapBrokers: [address] };
    const producer = new Producer({ ...common, serializers: stringSerializers, acks: -1 });
    const consumer = new Consumer({ ...common, groupId: crypto.randomUUID(), deserializers: stringDeserializers });
    return {
      append: (count) => producer.send({ messages: Array.from({ length: count }, () => ({ topic, value: VALUE })) }),
      async read(count) {
        const stream = await consumer.consume({
          topics: [topic],
          mode: "earliest",
          autocommit: false,
          maxWaitTime: 10,
        });
        for await (const { value } of stream) if ((requireValue(value), --count === 0)) break;
      },
    };
  },

  async kafkajs(address, topic) {
    const { default: kafkajs } = await import("kafkajs");
    const kafka = new kafkajs.Kafka({ brokers: [address], logLevel: kafkajs.logLevel.NOTHING });
    const producer = kafka.producer();
    await producer.connect();
    return {
      append: (count) => producer.send({ topic, messages: recordsOf(count) }),
      async read(count) {
        const consumer = kafka.consumer({ groupId: crypto.randomUUID(), maxWaitTimeInMs: 10 });
        const { promise, resolve } = Promise.withResolvers<void>();
        await consumer.subscribe({ topic, fromBeginning: true });
        await consumer.run({
          autoCommit: false,
          async eachBatch({ batch: { messages } }) {
            for (const { value } of messages) requireValue(value?.toString());
            if ((count -= messages.length) <= 0) resolve();
          },
        });
        await promise;
        await consumer.disconnect();
      },
    };
  },
};
