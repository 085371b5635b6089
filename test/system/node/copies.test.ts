/** Copies of a node that an operator starts beside the original. test/simulation/nodes/copies.test.ts has more kinds. */
import { expect, test } from "bun:test";
import { cpSync, readFileSync, readdirSync, renameSync, rmSync } from "node:fs";
import { command } from "../../support/backup/world.ts";
import { millrace } from "../../support/cli/harness.ts";
import { TIMEOUT_MS, machines } from "../../support/node/machines.ts";

const machine = machines();
const ALL = "consume --topic orders --from-beginning --exit-at-end";

test(
  "a restored backup and a copied directory are refused, and can be inspected as the refusal says",
  async () => {
    const [first, original, third, restored, copied, inspected] = Array.from({ length: 6 }, () => machine());
    await first!.start();
    for (const node of [original!, third!]) await node.start(...first!.join);
    await first!.untilVoters(1, 2, 3);
    await first!.says("topics --create --topic orders --replica-assignment 2");
    await first!.says("produce --topic orders", "before\n");
    const backups = `${original!.dir}-backups`;
    await millrace(["backup", original!.dir, backups]);
    await command("restore", backups, restored!.dir);
    await original!.program!.stop();
    cpSync(original!.dir, copied!.dir, { recursive: true });
    await original!.start();
    await first!.says("produce --topic orders", "after\n");

    const refusals = await Promise.all(
      [restored!, copied!].map((copy) => copy.refusal("--controller-port", String(copy.port + 1))),
    );
    for (const text of refusals) expect(text).toMatch(`node 2 already runs at 127.0.0.1:${original!.port + 1}`);
    expect(await first!.says("cluster")).toContain(`${original!.address} in service`);
    expect(await first!.says(ALL)).toBe("before\nafter\n");

    const [, advice] = /`millrace (restore --\S+)`/.exec(refusals[0]!)!;
    expect((await millrace([...advice!.split(" "), backups, inspected!.dir])).code).toBe(0);
    await inspected!.start();
    expect(await inspected!.says(ALL)).toBe("before\n");
  },
  TIMEOUT_MS,
);

test(
  "no backup is made of a replica without its oldest segment until the broker has fetched it again",
  async () => {
    const first = machine();
    const second = machine();
    const third = machine();
    await first.start();
    for (const node of [second, third]) await node.start(...first.join);
    await first.untilVoters(1, 2, 3);
    await first.says("topics --create --topic orders --replica-assignment 1:2 --config segment.ms=1");
    for (const value of "abc") await first.says("produce --topic orders", `${value}\n`);
    await second.program!.stop();
    const folder = `${second.dir}/orders-0`;
    const backup = () => millrace(["backup", second.dir, `${second.dir}-backups`]);
    renameSync(folder, `${second.dir}-aside`);
    expect(await backup()).toMatchObject({ code: 1, error: expect.stringContaining("its directory was removed") });
    renameSync(`${second.dir}-aside`, folder);
    for (const name of readdirSync(folder)) if (name.startsWith("0".repeat(20))) rmSync(`${folder}/${name}`);
    const refused = await backup();
    expect(refused.code).toBe(1);
    expect(refused.error).toContain("No backup was made: orders-0 lacks the segments with offsets 0 to 0");

    await second.start();
    await first.until("cluster compare", /1 equal, 0 different, 0 not fully compared/);
    expect((await backup()).code).toBe(0);
  },
  TIMEOUT_MS,
);

test(
  "a second process leaves a running node's membership alone, and a voter without a controller port is silent",
  async () => {
    const first = machine();
    const second = machine();
    const third = machine();
    await first.start();
    for (const node of [second, third]) await node.start(...first.join);
    await first.untilVoters(1, 2, 3);
    const stored = () => readFileSync(`${third.dir}/cluster.properties`, "utf8");
    const before = stored();
    const brokerOnly = [...first.join, "--controller-port", "none"];
    for (const flags of [first.join, brokerOnly]) {
      expect(await machine(third.dir).refusal(...flags)).toContain("is in use by another process");
    }
    expect(stored()).toBe(before);

    await third.program!.stop();
    await third.start(...brokerOnly);
    expect(await first.until("cluster", /^3 .* in service +silent/m)).toContain("at risk: ");
    await first.says("quorum remove-controller --controller-id 3");
    await first.untilVoters(1, 2);
  },
  TIMEOUT_MS,
);
