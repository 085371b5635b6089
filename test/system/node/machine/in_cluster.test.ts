/** Three machines with two brokers each, under load throughout. */
import { expect, test } from "bun:test";
import { TIMEOUT_MS } from "../../../support/node/machines.ts";
import { eventually } from "../../../support/node/nodes.ts";
import { Writers, services } from "../../../support/node/services.ts";
import type { Service } from "../../../support/node/services.ts";
import { PREVIOUS_RELEASE, hasRelease, unpackRelease } from "../../../support/programs/release.ts";

const service = services();
const PARTITIONS = 6;

test.skipIf(!hasRelease(PREVIOUS_RELEASE))(
  "a rolling upgrade to two brokers, kills, a lost disk and the way back to one lose nothing",
  async () => {
    const all = [service(), service(), service()] as const;
    const [a, b, c] = all;
    const current = a.command;
    const older = [process.execPath, await unpackRelease(PREVIOUS_RELEASE, `${a.dir}-older`)];
    const named = (node: Service) => ["--set", `machine.name=${"abc"[all.indexOf(node)]}`];
    const untilStrict = (node: Service) =>
      eventually(
        () => node.get("/readyz?strict"),
        ({ ok }) => ok,
      );
    for (const node of all) {
      node.command = older;
      await node.start(...(node === a ? [] : a.join));
    }
    await a.untilVoters(1, 2, 3);
    await a.says(
      `topics --create --topic events --partitions ${PARTITIONS} --replication-factor 3 --config min.insync.replicas=2`,
    );
    const writers = new Writers(all, "events", PARTITIONS);
    const roll = async (count: number) => {
      for (const node of [b, c, a]) {
        await writers.goOn();
        expect(await node.program!.stop()).toBe(0);
        node.command = current;
        await node.serve(count, ...named(node));
        await node.untilSettled(count);
        await untilStrict(node);
      }
    };
    const replicaSets = async () => (await a.placement("events")).map((ids) => ids.toSorted().join()).sort();

    await roll(2);
    expect(await replicaSets()).toEqual(["1,2,3", "1,2,3", "1,2,3", "4,5,6", "4,5,6", "4,5,6"]);
    await a.untilVoters(1, 2, 3);

    process.kill((await b.pids())[1]!, "SIGKILL");
    await writers.goOn();
    await eventually(
      () => b.health(),
      ({ brokers, status }) => status === "ok" && brokers![1]!.restarts === 1,
    );
    await untilStrict(b);

    await a.program!.kill();
    await writers.goOn();
    await a.serve(2, ...named(a));
    await untilStrict(a);

    const idsOf = async (node: Service) => (await node.health()).brokers!.map(({ nodeId }) => nodeId);
    expect(await idsOf(c)).toEqual([3, 5]);
    await c.loseDisk();
    await writers.goOn();
    await a.until("cluster", /^3 (?!.*in service)[^]*^5 (?!.*in service)/m);
    await c.serve(2, ...named(c), ...a.join, "--replace", "3");
    expect(await idsOf(c)).toEqual([3, 5]);
    await a.untilVoters(1, 2, 3);
    await untilStrict(c);

    await roll(1);
    expect(new Set(await replicaSets())).toEqual(new Set(["1,2,3"]));
    await writers.goOn();
    expect(await writers.lost()).toEqual([]);
  },
  TIMEOUT_MS,
);
