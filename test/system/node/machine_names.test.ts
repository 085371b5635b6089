/** Brokers that advertise the same host say with machine.name which machine they are on. */
import { expect, test } from "bun:test";
import { TIMEOUT_MS, killAll } from "../../support/node/machines.ts";
import { brokerFlags, services } from "../../support/node/services.ts";
import { PREVIOUS_RELEASE, hasRelease, unpackRelease } from "../../support/programs/release.ts";

const machine = services();

test(
  "the controller and the commands place replicas by machine.name",
  async () => {
    const first = machine();
    const others = [machine(), machine(), machine()];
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
    await killAll(first, ...others);
  },
  TIMEOUT_MS,
);

test(
  "a machine with three brokers is treated as a single node, until other machines join",
  async () => {
    const first = machine();
    const second = machine();
    const third = machine();
    await first.start(...brokerFlags(3), "--set", "machine.name=a");
    await first.says("produce --topic t", "x\n");
    await first.says("consume --topic t --group g --from-beginning --exit-at-end");
    const describe = "topics --describe --topic __consumer_offsets";
    expect(await first.says(describe)).toContain("ReplicationFactor: 1");
    expect(await first.untilWell()).toMatch(/ machine .*\n(\d +\S+ +a +in service.*\n){3}/);

    await second.start(...first.join, "--set", "machine.name=b");
    await third.start(...first.join, "--set", "machine.name=c");
    await first.until(describe, /(Replicas: [123],(4,5|5,4)\s[^]*){3}/);
    await killAll(first, second, third);
  },
  TIMEOUT_MS,
);

test.skipIf(!hasRelease(PREVIOUS_RELEASE))(
  "the previous release's controller stores the machine of a broker",
  async () => {
    const old = machine();
    const node = machine();
    old.command = [process.execPath, await unpackRelease(PREVIOUS_RELEASE, machine().dir)];
    await old.start();
    await node.start(...old.join, ...brokerFlags(2), "--set", "machine.name=b");
    await node.until("cluster", /^2 +\S+ +b +in service.*\n3 +\S+ +b +in service/m);
    await killAll(old, node);
  },
  TIMEOUT_MS,
);
