/** Kafka's share consumers take the jobs of `db.queue`, and its producers add them, without any config of the group. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { join } from "node:path";
import { connect } from "../../../../engine/embed/index.ts";
import { newDirectory } from "../../../support/connection/places.ts";
import { untilCounts } from "../../../support/connection/queue_contract.ts";
import { Millrace } from "../../../support/programs/millrace.ts";
import { Program, mustRun } from "../../../support/programs/process.ts";
import { until } from "../../../support/programs/until.ts";
import { javaCommand, obtainJava } from "../../conformance/java/obtain.ts";
import { confluentKafka, python } from "../../conformance/python/suite.ts";

const WAIT_MS_MAX = 300_000;
const HEAP_MEGABYTES = 256;
setDefaultTimeout(2 * WAIT_MS_MAX);

const CLIENTS = [
  {
    name: "java",
    whyNot: await obtainJava(console.error),
    command: javaCommand(join(import.meta.dir, "QueueClient.java"), HEAP_MEGABYTES),
  },
  {
    name: "python",
    whyNot: await confluentKafka.obtain(console.error),
    command: [python(), join(import.meta.dir, "queue_client.py")],
  },
];

const directory = newDirectory();
let server: Millrace;
beforeAll(async () => void (server = await Millrace.start({ dataDir: directory.target })));
afterAll(async () => {
  await Program.killAll();
  await directory[Symbol.asyncDispose]();
});

for (const { command, name, whyNot } of CLIENTS) {
  if (whyNot !== null) console.error(`skipped: queues with the ${name} client: ${whyNot}`);

  describe.skipIf(whyNot !== null)(name, () => {
    test("a share consumer takes earlier, later and delayed jobs, and finishes them", async () => {
      await using db = await connect(`kafka://${server.address}`);
      const queue = await db.queue<string>(`to-${name}`, { partitions: 2 });
      await queue.add("plain");
      await queue.add("named", { id: "a" });
      await queue.add("never", { delay: 3_600_000 });
      // A write of this size is a transaction, whose records stay in the log after its abort.
      const raw = await db.topic<string>(queue.topic);
      const large = Array.from({ length: 10 }, () => ({ value: "x".repeat(500_000) }));
      const aborted = large.reduce((write, record) => write.append(raw, record), db.atomic());
      const refused = aborted.check(await db.topic("other"), "missing", { ifLastOffset: 7 }).commit();
      await expect(refused).rejects.toMatchObject({ code: "CONFLICT" });

      const consumer = Program.start([...command, server.address, queue.topic, "take", "4"]);
      await consumer.waitFor(/(^"\w+" .\n[^]*){2}/m, WAIT_MS_MAX);
      const dueMs = Date.now() + 1_000;
      await queue.add("delayed", { id: "b", at: dueMs });
      await queue.add("later");
      await consumer.waitFor(/"delayed"/, WAIT_MS_MAX);
      expect(Date.now()).toBeGreaterThanOrEqual(dueMs);
      expect(await consumer.exited, consumer.output).toBe(0);
      expect(consumer.output.match(/^".*/gm)!.sort()).toEqual(['"delayed" b', '"later" -', '"named" a', '"plain" -']);
      await untilCounts(queue, { delayed: 1 });
    });

    test("a job that a share consumer rejects is dead, and can be retried", async () => {
      await using db = await connect(`kafka://${server.address}`);
      const queue = await db.queue<number>(`rejected-by-${name}`);
      await mustRun([...command, server.address, queue.topic, "add", "1"]);
      await queue.add(2, { id: "a" });
      await mustRun([...command, server.address, queue.topic, "reject", "2"]);
      await untilCounts(queue, { dead: 2 });
      const error = "a share consumer rejected it";
      expect(await Array.fromAsync(queue.dead())).toMatchObject([
        { id: "0-0", value: 1, headers: { trace: "t" }, error },
        { id: "a", value: 2, error },
      ]);
      await queue.retryDead({ all: true });
      await mustRun([...command, server.address, queue.topic, "take", "2"]);
      await untilCounts(queue);
    });

    test("a producer adds jobs, which a worker runs and retries", async () => {
      await using db = await connect(`kafka://${server.address}`);
      const queue = await db.queue(`from-${name}`);
      await mustRun([...command, server.address, queue.topic, "add", '{"n":1}', "2"]);
      const seen: unknown[] = [];
      await queue.work(
        ({ attempt, headers, value }) => {
          if (seen.push({ attempt, headers, value }) === 2) throw new Error("a failure");
        },
        { backoff: { delay: 0 } },
      );
      await until("three runs", () => seen.length >= 3);
      await untilCounts(queue);
      const headers = { trace: "t" };
      expect(seen).toEqual([
        { attempt: 1, headers, value: { n: 1 } },
        { attempt: 1, headers, value: 2 },
        { attempt: 2, headers, value: 2 },
      ]);
    });
  });
}
