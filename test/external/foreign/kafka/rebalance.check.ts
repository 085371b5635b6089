/** `millrace rebalance` under Apache Kafka's controller, with a Kafka broker and a Millrace broker. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { millrace } from "../../../support/cli/harness.ts";
import { whyNoKafka } from "../../../support/kafka/kafka.ts";
import { startController } from "../../../support/programs/kafka_cluster.ts";
import { BrokerSlot } from "../../../support/programs/broker_slot.ts";
import { until } from "../../../support/programs/until.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-rebalance-"));
const running: { kill(): Promise<void> }[] = [];
afterAll(async () => {
  await Promise.all(running.map((each) => each.kill()));
  rmSync(root, { recursive: true, force: true });
});

test.skipIf(whyNoKafka() !== null)(
  "brokers of both kinds are filled, drained and undrained",
  async () => {
    const controller = await startController(root);
    running.push(controller.kafka);
    const kafka = await BrokerSlot.create(root, controller, 1, {});
    const ours = await BrokerSlot.create(root, controller, 2, {});
    const run = (line: string, input = "") => millrace([...line.split(" "), "-b", kafka.address], input);
    const says = async (line: string): Promise<string> => {
      const { code, error, out } = await run(line);
      expect({ line, code, error }).toEqual({ line, code: 0, error: "" });
      return out;
    };
    await kafka.start("kafka");
    running.push(kafka);
    await says("topics --create --topic t --partitions 6");
    expect((await run("produce --topic t", "one\ntwo\nthree\n")).code).toBe(0);
    await ours.start("millrace");
    running.push(ours);
    await says("rebalance");
    expect(await says("cluster")).toMatch(/^1 .* 3 of 3\n2 .* 3 of 3$/m);
    await says("rebalance --drain 2");
    expect(await says("cluster")).toMatch(/^1 .* 6 of 6\n2 .* drained .* 0 of 0$/m);
    let attempt = 0;
    const refusesTwo = async (): Promise<boolean> => {
      const name = `two-${attempt++}`;
      const { code } = await run(`topics --create --topic ${name} --replication-factor 2`);
      if (code === 0) await says(`topics --delete --topic ${name}`);
      return code !== 0;
    };
    await until("Kafka's controller has heard of the cordon", refusesTwo);
    await says("rebalance --undrain 2 --drain 1");
    expect(await says("cluster")).toMatch(/^1 .* drained .* 0 of 0\n2 .* 6 of 6$/m);
    await says("rebalance --undrain 1");
    expect(await says("cluster")).toMatch(/^1 .* in service .* 3 of 3$/m);
    for (const type of ["brokers", "topics"])
      expect(await says(`configs --describe --entity-type ${type}`)).not.toMatch(/throttled|cordoned/);
  },
  600_000,
);
