/** The remedies for a cluster node that has lost a disk or one of its own files. The tests share their cluster. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { metaOf } from "../../../engine/tools/shell/node_directory.ts";
import { commandIn, flagsIn, quoted, succeeds } from "../../support/remedies/advice.ts";
import { sampled, testUsuallyIf } from "../../support/runner/form.ts";
import type { OperatedNode } from "../../support/remedies/operated_node.ts";
import { CLUSTERS, Site } from "../../support/remedies/site.ts";

const REPLACE = /add (--join \S+ --replace \w+)/;

async function untilMissed(site: Site, { id }: OperatedNode): Promise<string> {
  return site.any.until("cluster", new RegExp(`^${id} .* not there`, "m"));
}

/** Only an identical copy on `node` counts, and it must vote again with the directory that it has now. */
async function expectWhole(site: Site, node: OperatedNode): Promise<void> {
  await node.untilWell();
  const { voters } = await node.untilVoters(1, 2, 3);
  const isStatic = voters.every(({ directoryId }) => directoryId === voters[0]!.directoryId);
  if (!isStatic) expect(voters.map(({ directoryId }) => directoryId)).toContain(metaOf(node.dir)!.directoryId!);
  await site.expectServed(["orders-1"], node);
  expect(await node.succeeds("millrace cluster compare")).toContain("2 equal, 0 different, 0 not fully");
}

describe.each(sampled([...CLUSTERS, ["--join and millrace secure", (site: Site) => site.startSecured(3)] as const]))(
  "%s",
  (name, start) => {
    const site = new Site(2);
    const isStatic = name === "static voters";
    const isSecured = name.endsWith("secure");
    // The secured cluster has grown with --join too.
    const unlessPlain = testUsuallyIf(isStatic || isSecured);
    beforeAll(async () => {
      await start(site);
      await site.create("orders", "1:2:3,3:2:1", 2);
    });
    afterAll(() => site[Symbol.asyncDispose]());

    unlessPlain("a node without its disks is replaced with the flags that millrace cluster prints", async () => {
      const node = site.node(3);
      await node.lose();
      const flags = flagsIn(await untilMissed(site, node), REPLACE);
      await node.start(...flags);
      await expectWhole(site, node);
      // A service manager repeats the command until somebody edits it.
      await node.restart(...flags);
      await expectWhole(site, node);
    });

    unlessPlain("a new second disk is formatted with the command that the start prints", async () => {
      const node = site.node(1);
      await node.lose([node.dirs[1]!]);
      mkdirSync(node.dirs[1]!);
      await succeeds(commandIn(await node.refusal(), "format"));
      await node.start();
      await expectWhole(site, node);
    });

    if (isSecured) return;

    test("a node without its first disk is replaced with the flags that its start prints", async () => {
      const node = site.node(1);
      await node.lose([node.dir]);
      mkdirSync(node.dir);
      await untilMissed(site, node);
      await node.start(...flagsIn(await node.refusal(), REPLACE, { "HOST:PORT": site.any.address }));
      await expectWhole(site, node);
      await node.restart();
      await expectWhole(site, node);
    });

    test("a node without its disks follows the other advice of its start", async () => {
      const node = site.node(2);
      const { clusterId } = metaOf(node.dir)!;
      await node.lose();
      await untilMissed(site, node);
      const refusal = await node.refusal();
      if (isStatic) await succeeds(`${commandIn(refusal, "format", { ID: clusterId! })} ${quoted(node.usual)}`);
      await node.start(...(isStatic ? [] : flagsIn(refusal, /add (--replace \d+)/)));
      await expectWhole(site, node);
    });

    testUsuallyIf(isStatic)("a node with a damaged meta.properties is replaced as its start says", async () => {
      const node = site.node(3);
      await node.stop();
      writeFileSync(join(node.dir, "meta.properties"), "version=1\n");
      await untilMissed(site, node);
      const flags = flagsIn(await node.refusal(), REPLACE, { "HOST:PORT": site.any.address, ID: "3" });
      expect(await node.refusal(...flags)).toContain("move this directory away");
      renameSync(node.dir, `${node.dir}-away`);
      await node.start(...flags);
      await expectWhole(site, node);
    });

    if (!isStatic) return;

    test("a voter that is started without its properties is told to name them", async () => {
      const node = site.node(3);
      await node.stop();
      const usual = node.usual;
      node.usual = ["--set", `log.dirs=${node.dirs.join()}`, "--port", String(node.port)];
      expect(await node.refusal()).toContain("start it as before, with --join, --controller-port, or its server.p");
      node.usual = usual;
      await node.start();
      await expectWhole(site, node);
    });
  },
);

describe("a cluster that has grown with --join", () => {
  const site = new Site();
  beforeAll(async () => {
    await site.startJoined(3);
    await site.create("orders", "1:2:3,3:2:1", 2);
  });
  afterAll(() => site[Symbol.asyncDispose]());

  test.each([1, 2])("node %d goes on without its damaged cluster.properties", async (id) => {
    const node = site.node(id);
    const path = join(node.dir, "cluster.properties");
    await node.stop();
    writeFileSync(path, "address=");
    const refusal = await node.refusal();
    expect(refusal).toContain(`${path} is damaged: delete it`);
    rmSync(path);
    if (id === 1) expect(await node.refusal()).toContain("start it as before, with --join, --controller-port");
    // The usual command of the other nodes has --join.
    await node.start(...flagsIn(refusal, /start with (--controller-port)/), String(node.port + 1));
    await node.restart();
    await expectWhole(site, node);
  });
});

test("the first node has founded another cluster on its new disk, and is brought back", async () => {
  await using site = new Site();
  await site.startJoined(3);
  await site.create("orders", "1:2:3,3:2:1", 2);
  const first = site.node(1);
  const second = site.node(2);
  await second.stop();
  await first.lose();
  await first.start();
  const refusal = await second.refusal();
  expect(refusal).toContain("If that node has lost its disk, stop it, start this one, and bring it back");
  await first.stop();
  await second.start();
  await untilMissed(site, first);
  expect(refusal).toContain("on an empty directory");
  rmSync(first.dir, { recursive: true });
  await first.start(...flagsIn(refusal, /with (--join \S+ --replace \S+)/, { "HOST:PORT": second.address, ID: "1" }));
  await expectWhole(site, first);
});
