// Two Workers use the engine: one closes it, and the other is terminated with everything open.
import { once } from "node:events";
import { Worker, isMainThread, parentPort, workerData } from "node:worker_threads";
import { Kafka } from "kafkajs";
import { openLog, startBroker } from "millrace";

if (isMainThread) {
  for (const closes of [true, false]) {
    const worker = new Worker(new URL(import.meta.url), { workerData: closes });
    const ended = once(worker, "exit");
    console.log(...(await once(worker, "message")));
    await (closes ? ended : worker.terminate());
  }
} else {
  const dir = `workers-${crypto.randomUUID()}`;
  const log = await openLog({ dir, topic: "t" });
  const broker = await startBroker({ dir, port: 0 });
  const producer = new Kafka({ brokers: [`127.0.0.1:${broker.port}`], logLevel: 0 }).producer();
  await producer.connect();
  await producer.send({ topic: "t", messages: [{ value: "x" }] });
  await producer.disconnect();
  parentPort.postMessage(`offset ${await log.append({ value: "y" })}`);
  if (workerData) await Promise.all([broker.close(), log.close()]);
}
