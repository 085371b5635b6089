/** The remedies for damaged, lost and stray replicas in a cluster. The tests share their cluster. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { commandIn, fails, flagsIn, manual, match, quoted, succeeds } from "../../support/remedies/advice.ts";
import { cutAt, flipBit } from "../../support/remedies/damage.ts";
import { testUsuallyIf } from "../../support/runner/form.ts";
import { untilMatch } from "../../support/remedies/operated_node.ts";
import { CLUSTERS, Site } from "../../support/remedies/site.ts";

const FIRST = "00000000000000000000";

describe.each(CLUSTERS)("%s", (name, start) => {
  const onStatic = testUsuallyIf(name !== "--join");
  const onJoined = testUsuallyIf(name === "--join");
  const site = new Site(2);
  beforeAll(() => start(site));
  afterAll(() => site[Symbol.asyncDispose]());

  async function expectEqualReplicas(topic: string): Promise<void> {
    await site.any.untilWell();
    await site.expectServed([`${topic}-0`]);
    expect(await site.any.succeeds(`millrace cluster compare --topic ${topic}`)).toContain("1 equal, 0 different");
    await site.drop(topic);
  }

  onStatic("a replica in which only check finds corruption is rebuilt as the manual says", async () => {
    const node = site.node(3);
    const steps = manual("operate/repair-data.md", "Rebuild a replica");
    await site.create("orders", "3:2:1", 2);
    await node.stop();
    flipBit(node.pathOf("orders-0"), site.acknowledged.get("orders-0")![0]!);
    await node.start();
    await node.untilWell();
    const check = `millrace check ${quoted(node.dirs)}`;
    expect(await fails(check)).toContain("orders-0");

    const plan = join(site.root, "plan.json");
    const reassign = commandIn(steps, "reassign", { "plan.json": quoted([plan]) });
    const without = match(steps, /`(\{"version.*?)`/);
    writeFileSync(plan, without);
    await site.any.succeeds(reassign);
    await untilMatch(() => site.any.succeeds(commandIn(steps, "log-dirs")), /^(?![^]*orders)/);
    writeFileSync(plan, without.replace(/"replicas":\[.*?\]/, match(steps, /with `("replicas".*?)`/)));
    await site.any.succeeds(reassign);
    await site.any.until("topics --describe --topic orders", /Isr: \d,\d,\d/);
    await succeeds(check);
    await expectEqualReplicas("orders");
  });

  onJoined("a replica whose directory is moved away while its broker is stopped is fetched again", async () => {
    await site.create("moved", "3:2:1", 2);
    await site.node(3).stop();
    renameSync(site.node(3).pathOf("moved-0"), join(site.root, "moved-0"));
    await site.node(3).start();
    await expectEqualReplicas("moved");
  });

  onStatic("a damaged replica is left alone by the command in its message, and fetched again", async () => {
    const node = site.node(3);
    await site.create("cut", "3:2:1", 2);
    const value = await site.write("cut-0");
    await node.stop();
    cutAt(node.pathOf("cut-0"), value);
    const report = await fails(`millrace check ${quoted(node.dirs)}`);
    expect(await fails(commandIn(report, "recover"))).toContain("unchanged: another replica");
    await node.start();
    const problems = await node.untilProblem(/delete it if the leader has all of its records/);
    rmSync(match(problems, /^folder_not_used (.*cut-0.*-stray): /m), { recursive: true });
    await expectEqualReplicas("cut");
  });

  onJoined("a stray directory is read with the command in /health", async () => {
    const node = site.node(3);
    await site.create("gone", "3:2");
    await node.stop();
    const path = node.pathOf("gone-0");
    const [value] = site.acknowledged.get("gone-0")!;
    await site.drop("gone");
    renameSync(path, `${path}.${"0".repeat(32)}-stray`);
    await node.start();
    const problem = match(await node.untilProblem(/gone-0/), /^.*gone-0.*/m);
    const stray = match(problem, /^folder_not_used (.*-stray): /);
    expect(await succeeds(`${commandIn(problem, "dump")} ${quoted([join(stray, `${FIRST}.log`)])}`)).toContain(value!);
    rmSync(stray, { recursive: true });
  });

  describe("when the last leader is the only replica with a record", () => {
    /** Leaves node 3 stopped, with two records that node 2 lacks, and returns those. */
    async function stopAhead(topic: string): Promise<[string, string]> {
      await site.create(topic, "3:2");
      await site.node(2).stop();
      const values: [string, string] = [await site.write(`${topic}-0`), await site.write(`${topic}-0`)];
      await site.node(3).stop();
      await site.node(2).start();
      await site.any.until("cluster", /has no leader[^]*start node 3/);
      return values;
    }

    test("--replace waits for the election that it names", async () => {
      site.giveUp("lost-0", ...(await stopAhead("lost")));
      const node = site.node(3);
      await node.lose();
      const flags = flagsIn(await site.any.until("cluster", /--replace/), /add (--join .*)/);
      await site.any.succeeds(commandIn(await node.refusal(...flags), "elect-leaders"));
      await site.any.until("topics --describe --topic lost", /Leader: 2/);
      await node.start(...flags);
      await site.any.untilVoters(1, 2, 3);
      await expectEqualReplicas("lost");
    });

    onJoined("an emptied replica is not elected, and the manual's election takes the other", async () => {
      site.giveUp("empty-0", ...(await stopAhead("empty")));
      rmSync(site.node(3).pathOf("empty-0"), { recursive: true });
      await site.node(3).start();
      await site.any.until("cluster", /no replica can lead/);
      await site.any.succeeds(commandIn(manual("operate/change-nodes.md", "Replace a node"), "elect-leaders"));
      await expectEqualReplicas("empty");
    });

    onStatic("the election that millrace cluster prints continues with the intact replica", async () => {
      const node = site.node(3);
      site.giveUp("intact-0", ...(await stopAhead("intact")));
      cutAt(node.pathOf("intact-0"), site.acknowledged.get("intact-0")![0]!);
      await node.start();
      const advice = await site.any.until("cluster", /stop it and run/);
      await node.stop();
      await site.any.succeeds(commandIn(advice, "elect-leaders"));
      await node.start();
      await expectEqualReplicas("intact");
    });

    onJoined("the manual's election continues with the intact replica", async () => {
      site.giveUp("best-0", ...(await stopAhead("best")));
      cutAt(site.node(3).pathOf("best-0"), site.acknowledged.get("best-0")![0]!);
      await site.node(3).start();
      await site.any.until("cluster", /no replica can lead/);
      await site.any.succeeds(
        commandIn(manual("operate/repair-data.md", "Repair a replica"), "elect", { TOPIC: "best", N: "0" }),
      );
      await expectEqualReplicas("best");
    });

    onStatic("the manual's salvage continues with the damaged replica's readable records", async () => {
      const node = site.node(3);
      const [, last] = await stopAhead("kept");
      site.giveUp("kept-0", last);
      cutAt(node.pathOf("kept-0"), last);
      const placeholders = { "TOPIC-N": "kept-0", "DIR...": quoted(node.dirs) };
      const salvage = commandIn(manual("operate/repair-data.md", "Repair a replica"), "recover", placeholders);
      const unchanged = await fails(`millrace recover --accept-loss ${quoted(node.dirs)}`);
      expect(salvage).toContain(match(unchanged, /If none has them, add (.*)/));
      await succeeds(salvage);
      await node.start();
      await expectEqualReplicas("kept");
    });
  });
});
