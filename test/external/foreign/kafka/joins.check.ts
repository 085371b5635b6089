/** A broker joins an Apache Kafka cluster or reports why it cannot. faults.check.ts covers broker failures. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { printed } from "../../../support/cli/harness.ts";
import { Member, startController } from "../../../support/programs/kafka_cluster.ts";
import { Program } from "../../../support/programs/process.ts";
import { whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: a cluster with kafka: ${WHY_NOT}`);

const root = mkdtempSync(join(tmpdir(), "millrace-joins-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

const SOON = { "broker.heartbeat.interval.ms": "500", "initial.broker.registration.timeout.ms": "1000" };

test.skipIf(WHY_NOT !== null)(
  "a broker that cannot join a cluster of Kafka's says why",
  async () => {
    const controller = await startController(root);
    const member = await Member.create(root, controller, 2, SOON);
    await member.start();
    const refused = await Promise.all([
      Member.create(join(root, "stranger"), controller, 4, SOON, "AAAAAAAAAAAAAAAAAAAAAA"),
      Member.create(join(root, "twin"), controller, 2, SOON),
      Member.create(join(root, "lost"), controller, 5, {
        ...SOON,
        "controller.quorum.voters": `100@127.0.0.1:${member.port}`,
      }),
    ]);
    expect(await Promise.all(refused.map((each) => each.refusal()))).toEqual([
      expect.stringMatching(/^1: millrace: the controller at .* belongs to another cluster than this directory/),
      "1: millrace: node.id 2 is in use: stop the broker that has it, or choose another",
      expect.stringContaining("is a broker: give the address of the controllers' own listener"),
    ]);
    await member.stop();
    await controller.kafka.kill();
  },
  TIMEOUT_MS,
);

test.skipIf(WHY_NOT !== null)(
  "Kafka's controller stores the machine of a broker",
  async () => {
    const dir = join(root, "machine");
    const controller = await startController(dir);
    const member = await Member.create(dir, controller, 2, { "machine.name": "left" });
    await member.start();
    expect(await printed(["cluster", "-b", `127.0.0.1:${member.port}`])).toMatch(/^2 +\S+ +left +in service/m);
    await member.stop();
    await controller.kafka.kill();
  },
  TIMEOUT_MS,
);
