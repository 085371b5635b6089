/** Brokers that advertise the same host say with machine.name which machine they are on. */
import { expect, test } from "bun:test";
import { TIMEOUT_MS, machines } from "../../support/node/machines.ts";

const machine = machines();

test(
  "the controller and the commands place replicas by machine.name",
  async () => {
    const [first, ...others] = [machine(), machine(), machine(), machine()];
    await first.start("--set", "machine.name=a");
    for (const [at, node] of others.entries()) await node.start(...first.join, "--set", `machine.name=${"bab"[at]}`);
    const pairsOf = (text: string) =>
      new Set(Array.from(text.matchAll(/Replicas: (\S+)/g), ([, ids]) => ids!.split(",").sort().join()));
    await first.until("cluster", /^4 .* in service/m);
    await first.says("topics --create --topic new --partitions 8 --replication-factor 2");
    expect(pairsOf(await first.until("topics --describe --topic new", /Partition: 7/))).toEqual(
      new Set(["1,2", "3,4"]),
    );

    await first.says("topics --create --topic old --replica-assignment 1:3,1:4");
    await first.until("cluster", /old-0 has replicas that share a host, although another host has none/);
    await first.says("rebalance");
    expect(pairsOf(await first.says("topics --describe --topic old")).difference(new Set(["1,2", "3,4"])).size).toBe(0);
  },
  TIMEOUT_MS,
);
