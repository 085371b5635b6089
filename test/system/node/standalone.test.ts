/** Tests combined broker and controller nodes with Kafka's dynamic quorum configuration, which lists no voters. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { metaOf } from "../../../engine/tools/shell/node_directory.ts";
import { Client } from "../../../engine/cluster/client/client.ts";
import { formatProperties } from "../../../engine/core/config/properties.ts";
import { isRefused } from "../../../engine/cluster/raft/peers.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../engine/core/wire/api/10_find_coordinator.ts";
import { printed } from "../../support/cli/harness.ts";
import { TIMEOUT_MS, killAll, machines } from "../../support/node/machines.ts";
import type { Machine } from "../../support/node/machines.ts";
import { CLUSTER_ID, ask } from "../../support/node/nodes.ts";

const machine = machines();
const all = [machine(), machine(), machine()] as const;
const [first, second, third] = all;

function flagsOf(node: Machine): string[] {
  const listeners = `PLAINTEXT://${node.address},CONTROLLER://127.0.0.1:${node.port + 1}`;
  writeFileSync(
    `${node.dir}.properties`,
    formatProperties(
      Object.entries({
        "process.roles": "broker,controller",
        "node.id": String(all.indexOf(node) + 1),
        listeners,
        "log.dirs": node.dir,
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.bootstrap.servers": `127.0.0.1:${first.port + 1}`,
        "controller.quorum.auto.join.enable": String(node !== first),
        "controller.quorum.fetch.timeout.ms": "1000",
      }),
    ),
  );
  return ["--config", `${node.dir}.properties`, "--set", `listeners=${listeners}`];
}

test(
  "an unformatted node that names another controller founds no cluster of its own",
  async () => {
    expect(await second.refusal(...flagsOf(second))).toContain("names another node");
  },
  TIMEOUT_MS,
);

test(
  "others join a standalone node by themselves, and one command replaces its disk",
  async () => {
    await Promise.all(
      all.map((node) =>
        printed(["format", node === first ? "--standalone" : "-N", "-t", CLUSTER_ID, ...flagsOf(node).slice(0, 2)]),
      ),
    );
    await Promise.all(all.map((node) => node.start(...flagsOf(node))));
    await third.untilVoters(1, 2, 3);
    await killAll(first);
    await first.start(...flagsOf(first));
    await first.loseDisk();
    await second.until("cluster", /^1 +- /m);
    await first.start(...flagsOf(first), ...second.join, "--replace", "1");
    const { voters } = await first.untilVoters(1, 2, 3);
    expect(voters.map(({ directoryId }) => directoryId)).toContain(metaOf(first.dir)!.directoryId!);
  },
  TIMEOUT_MS,
);

test(
  "a secured node opens its controller's port only when it is told to",
  async () => {
    await killAll(...all);
    const node = machine();
    const start = (...more: string[]) =>
      node.start(
        ...[
          "process.roles=broker,controller",
          "node.id=1",
          `controller.quorum.voters=1@127.0.0.1:${node.port + 1}`,
          `listeners=PLAINTEXT://${node.address},CONTROLLER://127.0.0.1:${node.port + 1}`,
          "controller.listener.names=CONTROLLER",
          "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
          "super.users=User:ANONYMOUS",
          ...more,
        ].flatMap((property) => ["--set", property]),
      );
    const connect = () => Client.connect({ host: "127.0.0.1", port: node.port + 1, clientId: "test" });
    await start();
    expect(isRefused(await connect().catch((error: unknown) => error))).toBe(true);
    await killAll(node);
    await start("controller.listener.enable=true", "controller.quorum.auto.grow.enable=true");
    (await connect()).close();
    // With auto-grow enabled, groups do not wait for three brokers.
    await ask(node.port, findCoordinatorRequest, findCoordinatorResponse, { coordinatorKeys: ["g"] });
    await node.until("topics --describe --topic __consumer_offsets", /ReplicationFactor: 1/);
  },
  TIMEOUT_MS,
);
