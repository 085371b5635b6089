/** A single node is the same to its users after its count of brokers was raised, and lowered again. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { formatClockNote, readClockNote } from "../../../../engine/storage/directory/clock_note.ts";
import { systemPlatform } from "../../../../engine/io/runtime/system_platform.ts";
import { TIMEOUT_MS, killAll } from "../../../support/node/machines.ts";
import { eventually } from "../../../support/node/nodes.ts";
import { services } from "../../../support/node/services.ts";
import type { Service } from "../../../support/node/services.ts";
import { commandIn, succeeds } from "../../../support/remedies/advice.ts";

const service = services();
const YEAR_AGO = Date.now() - 365 * 86_400_000;
const SETTINGS = [
  "log.retention.check.interval.ms=100",
  "log.initial.task.delay.ms=0",
  "log.segment.bytes=5000000",
  "min.insync.replicas=2",
  "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users=User:ANONYMOUS",
].flatMap((setting) => ["--set", setting]);
const OF_THE_PROCESS = /^\s*(\S*listener\S*|node\.id|broker\.id|log\.dirs?|process\.roles|(controller|machine)\.\S+)=/;

async function configsOf(node: Service, id: number): Promise<string[]> {
  const text = await node.says(`configs --describe --all --entity-type brokers --entity-name ${id}`);
  return text.split("\n").flatMap((line) => (OF_THE_PROCESS.test(line) ? [] : (/^\s+(\S+=\S*)/.exec(line)?.[1] ?? [])));
}

async function viewOf(node: Service) {
  return {
    topic: await node.says("configs --describe --all --entity-type topics --entity-name old"),
    acls: await node.says("acls --list"),
    quotas: await node.says("configs --describe --entity-type clients"),
    records: (await node.says("consume --topic old --from-beginning --exit-at-end")).split("\n").sort(),
  };
}

test(
  "configs of every source, ACLs, quotas and the records of every acks, from 1 to 3 to 1 brokers",
  async () => {
    const node = service();
    await node.start(...SETTINGS, "--create-topics", "old:6:1");
    const alter = (entity: string, configs: string) => node.says(`configs --alter ${entity} --add-config ${configs}`);
    await alter("--entity-type brokers --entity-name 1", "log.retention.ms=-1,max.connections.per.ip=900");
    await alter("--entity-type brokers --entity-default", "message.max.bytes=2000000");
    await alter("--entity-type clients --entity-name slow", "producer_byte_rate=1000");
    await node.says("acls --add --allow-principal User:alice --producer --topic old");
    for (const acks of ["0", "1", "all"]) {
      const lines = Array.from({ length: 30 }, (_, at) => ({ key: `${at}`, value: acks + at, timestamp: YEAR_AGO }));
      const input = lines.map((line) => `${JSON.stringify(line)}\n`).join("");
      await node.says(`produce --topic old --from-json --acks ${acks}`, input);
    }
    const view = await viewOf(node);
    const configs = await configsOf(node, 1);
    expect(view.records).toHaveLength(91);
    expect(configs).toContain("log.retention.ms=-1");

    for (const count of [3, 1]) {
      await node.program!.stop();
      await node.serve(count, ...SETTINGS);
      await node.untilSettled(count);
      for (let id = 1; id <= count; id++) expect(await configsOf(node, id)).toEqual(configs);
      expect(await viewOf(node)).toEqual(view);
      if (count === 1) break;
      await alter("--entity-type brokers --entity-name 1", "max.connections.per.ip=800");
      await node.until("configs --describe --entity-type brokers --entity-name 3", /max.connections.per.ip=800/);
      await alter("--entity-type brokers --entity-name 1", "max.connections.per.ip=900");
    }
    await killAll(node);
  },
  TIMEOUT_MS,
);

test(
  "nothing moves between brokers whose retention differs, and a new broker holds back what the first does",
  async () => {
    const node = service();
    await node.start("--create-topics", "events:2:1");
    await node.program!.stop();
    expect(await node.refusal("--set", "machine.first.node.id=2")).toContain("is set by --brokers");
    const believedMs = Date.now() - 30 * 86_400_000;
    writeFileSync(`${node.dir}/millrace.clock`, formatClockNote({ believedMs, gapMs: 0, untilMs: 0 }));
    await node.serve(2);
    await node.untilSettled(2);
    await node.says("configs --alter --entity-type brokers --entity-name 2 --add-config log.retention.ms=-1");
    await node.program!.stop();
    const disk = systemPlatform().diskOf(node.dir);
    expect(readClockNote(disk, `${node.dir}/millrace.brokers/2`)!.believedMs).toBeWithin(believedMs, believedMs + 1e6);

    await node.serve(1);
    const reason = await eventually(
      async () => (await node.health()).problems.find(({ kind }) => kind === "broker_count_pending")?.reason ?? "",
      (text) => text.includes("log.retention.ms is not set on node 1 and -1 on node 2"),
    );
    expect((await node.placement("events")).flat().sort()).toEqual([1, 2]);
    await node.says("configs --alter --entity-type brokers --entity-name 1 --add-config log.retention.ms=-1");
    await succeeds(`${commandIn(reason, "configs")} -b ${node.address}`);
    await node.untilSettled(1);
    await killAll(node);
  },
  TIMEOUT_MS,
);
