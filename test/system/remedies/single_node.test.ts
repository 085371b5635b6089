/** The remedies for a single node's data directories. Each test leaves the node serving, for the next one. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cpSync, existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { commandIn, fails, flagsIn, manual, match, quoted, succeeds } from "../../support/remedies/advice.ts";
import { cutAt, flipBit } from "../../support/remedies/damage.ts";
import { testUsuallyIf } from "../../support/runner/form.ts";
import { Site } from "../../support/remedies/site.ts";

const METADATA = "__cluster_metadata-0";
const SERVE_FLAGS = /`millrace serve (--[^`]+)`/;

describe.each([1, 2])("a single node with %d data directories", (dirCount) => {
  const onTwo = testUsuallyIf(dirCount === 2);
  const site = new Site(dirCount);
  const node = site.add();
  const DIRS = quoted(node.dirs);
  const metadata = join(node.dir, METADATA);
  beforeAll(async () => {
    await node.start();
    await site.create("orders", "1,1");
    await node.succeeds("millrace consume --topic orders --group g --from-beginning --max-messages 2");
    expect(node.pathOf("orders-1")).toStartWith(node.dirs.at(-1)!);
  });
  afterAll(() => site[Symbol.asyncDispose]());

  async function cutLastRecord(): Promise<void> {
    const value = await site.write("orders-1");
    await node.stop();
    cutAt(node.pathOf("orders-1"), value);
    site.giveUp("orders-1", value);
  }

  /** The flags are for one start only. */
  async function startOnce(flags: readonly string[]): Promise<void> {
    await node.start(...flags);
    await node.restart();
    await site.expectServed();
    expect(await node.succeeds("millrace groups --describe --group g")).toMatch(/orders +0 +1 [^]*orders +1 +1 /);
  }

  test("a damaged log is salvaged with the command in /health", async () => {
    await cutLastRecord();
    await node.start();
    await node.fails("millrace get-offsets --topic orders");
    const problems = await node.untilProblem(/log_damaged/);
    await node.stop();
    await succeeds(commandIn(problems, "recover"));
    await node.start();
    await site.expectServed(["orders-1"]);
  });

  for (const command of ["check", "recover"]) {
    onTwo(`a damaged log is salvaged with the command that ${command} prints`, async () => {
      await cutLastRecord();
      await succeeds(commandIn(await fails(`millrace ${command} ${DIRS}`), "recover --accept-loss"));
      await node.start();
      await site.expectServed(["orders-1"]);
    });
  }

  if (dirCount === 2) {
    test("a salvage without the metadata log's directory succeeds with the flag that it asks for", async () => {
      await cutLastRecord();
      const refusal = await fails(`millrace recover --accept-loss ${quoted([node.dirs[1]!])}`);
      await succeeds(
        `millrace recover --accept-loss ${quoted([node.dirs[1]!])} ${match(refusal, /with (--partition)/)} orders-1`,
      );
      await node.start();
      await site.expectServed(["orders-1"]);
    });
  }

  onTwo("corruption that only a full read finds is salvaged as the manual says", async () => {
    const value = await site.write("orders-1");
    await site.write("orders-1");
    await node.stop();
    flipBit(node.pathOf("orders-1"), value);
    site.giveUp("orders-1", value);
    await fails(`millrace check ${DIRS}`);
    const text = await succeeds(
      commandIn(manual("operate/repair-data.md", "Repair a single copy"), "recover", { "DIR...": DIRS }),
    );
    rmSync(match(text, /the damaged files are in (.*)/), { recursive: true });
    await succeeds(`millrace check ${DIRS}`);
    await node.start();
    await site.expectServed(["orders-1"]);
  });

  onTwo(
    "a metadata log from a backup serves its topics, and a later topic is adopted from its stray directory",
    async () => {
      const backups = join(site.root, "backups");
      await succeeds(`millrace backup ${DIRS} ${quoted([backups])}`);
      await node.restart();
      await site.write("orders-0");
      await site.create("later", "1,1");
      await node.stop();
      rmSync(metadata, { recursive: true });
      expect(await node.refusal()).toContain(`restore ${METADATA} and meta.properties from a backup`);
      const restored = node.dirs.map((dir) => `${dir}-restored`);
      const placeholders = { BACKUPS: quoted([backups]), "NEW...": quoted(restored) };
      await succeeds(commandIn(manual("operate/disaster-recovery.md", "A lost metadata log"), "restore", placeholders));
      cpSync(join(restored[0]!, METADATA), metadata, { recursive: true });
      for (const dir of node.dirs) cpSync(join(`${dir}-restored`, "meta.properties"), join(dir, "meta.properties"));
      await node.start();
      await site.expectServed(["orders-0", "orders-1"]);

      const problems = await node.untilProblem(/later-1/);
      await node.stop();
      for (const [, path] of problems.matchAll(/^folder_not_used (.*later-\d)\.\w+-stray: /gm)) {
        renameSync(match(problems, new RegExp(`${RegExp.escape(path!)}\\.\\w+-stray`)), path!);
      }
      await startOnce(flagsIn(problems, /later.*take off the suffix and start once with (\S+)/));
      await site.drop("later");
    },
  );

  test("a lost metadata log is recreated from the partition directories", async () => {
    await node.stop();
    rmSync(metadata, { recursive: true });
    await startOnce(flagsIn(await node.refusal(), SERVE_FLAGS));
  });

  onTwo("a damaged metadata log keeps what is intact", async () => {
    await node.stop();
    flipBit(metadata, "orders");
    await startOnce(flagsIn(await node.refusal(), SERVE_FLAGS));
  });

  onTwo("a directory without meta.properties is adopted", async () => {
    await node.stop();
    rmSync(join(node.dir, "meta.properties"));
    expect(await node.refusal()).toContain(`move ${METADATA} away`);
    renameSync(metadata, join(site.root, METADATA));
    await startOnce(flagsIn(await node.refusal(), SERVE_FLAGS));
  });
});

test("format refuses directories that it cannot take the ids from, or that belong to another node", async () => {
  await using site = new Site();
  const one = site.add();
  const other = site.add();
  const unformatted = join(site.root, "new");
  await Promise.all([one.start(), other.start()]);
  const format = (...args: string[]): Promise<string> => fails(`millrace format ${quoted(args)}`);
  expect(await format(one.dir, unformatted)).toContain("go with --ignore-formatted alone");
  expect(await format("-g", unformatted, one.dir)).toContain("name a formatted data directory of the node first");
  expect(await format("-g", one.dir, unformatted, other.dir)).toContain("belongs to cluster");
  expect(existsSync(unformatted)).toBe(false);
});

describe("a single node that loses one of two disks", () => {
  async function withoutDisk(site: Site, index: number): Promise<string> {
    const node = site.add();
    await node.start();
    for (const topic of ["first", "second"]) await site.create(topic, "1");
    await node.lose([node.dirs[index]!]);
    mkdirSync(node.dirs[index]!);
    return node.refusal();
  }

  test("goes on with a new second disk, and without the topics of the old one", async () => {
    await using site = new Site(2);
    const printed = commandIn(await withoutDisk(site, 1), "format");
    expect(
      commandIn(manual("reference/disks.md", "Several disks"), "format", { "DIR...": quoted(site.node(1).dirs) }),
    ).toBe(printed);
    await succeeds(printed);
    await site.node(1).start();
    await site.expectServed(["first-0"]);
    expect(await site.node(1).problems()).toContain("delete the topics that it had");
    await site.drop("second");
    await site.create("second", "1");
    await site.node(1).restart();
    await site.expectServed();
    expect(await site.node(1).problems()).toBe("");
  });

  test("goes on with a new first disk, and adopts the topics of the second", async () => {
    await using site = new Site(2);
    const refusal = await withoutDisk(site, 0);
    await site.node(1).start(...flagsIn(refusal, SERVE_FLAGS));
    await site.node(1).restart();
    await site.expectServed(["second-0"]);
  });
});
