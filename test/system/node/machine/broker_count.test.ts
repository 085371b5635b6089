/** The number of brokers on a single machine changes, and no data is lost or left unserved. */
import { expect, test } from "bun:test";
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { MachineFiles } from "../../../../engine/cli/serve/machine/machine_files.ts";
import { TIMEOUT_MS, killAll } from "../../../support/node/machines.ts";
import { eventually } from "../../../support/node/nodes.ts";
import { Writers, services } from "../../../support/node/services.ts";
import { commandIn, fails, flagsIn, succeeds } from "../../../support/remedies/advice.ts";

const service = services();

test(
  "from 1 to 3 to 1 under load; a start without --brokers is refused only in between",
  async () => {
    const node = service();
    await node.start("--create-topics", "events:6:1");
    const writers = new Writers([node], "events", 6);
    await writers.goOn();
    await node.says("consume --topic events --group g --from-beginning --max-messages 5");
    const committed = async () =>
      (await node.until("groups --describe --group g", /events/)).match(/events +\d+ +\d+/g)!.sort();
    const offsets = await committed();
    await node.program!.stop();

    await node.serve(3);
    await node.untilSettled(3);
    expect((await node.placement("events")).flat().sort()).toEqual([1, 1, 2, 2, 3, 3]);
    await writers.goOn();
    await node.program!.stop();
    const refusal = await node.refusal();
    expect(refusal).toContain("has the data of 3 brokers: add --brokers 3");

    const stray = `old-0.${"a".repeat(32)}-stray`;
    mkdirSync(`${node.dir}/millrace.brokers/3/${stray}`);
    await node.serve(3, ...flagsIn(refusal, /or (--brokers 1)/));
    await node.untilSettled(1);
    expect([stray, "millrace.brokers"].map((name) => existsSync(`${node.dir}/${name}`))).toEqual([true, false]);
    await writers.goOn();
    expect(await node.program!.stop()).toBe(0);

    await node.start();
    await writers.goOn();
    expect(await writers.lost()).toEqual([]);
    expect(await committed()).toEqual(offsets);
    await killAll(node);
  },
  TIMEOUT_MS,
);

test(
  "large partitions move by links, up and down, while records are written",
  async () => {
    const node = service();
    await node.start("--create-topics", "large:2:1");
    const lines = Array.from({ length: 60 }, (_, at) => `${at} ${"x".repeat(100_000)}\n`).join("");
    for (const partition of [0, 1]) await node.says(`produce --topic large --partition ${partition}`, lines);
    const writers = new Writers([node], "large", 2);
    const firstSegments = () =>
      [...new Bun.Glob("**/large-?/00000000000000000000.log").scanSync(node.dir)]
        .map((path) => statSync(`${node.dir}/${path}`).ino)
        .sort((one, other) => one - other);
    const inodes = firstSegments();
    expect(inodes).toHaveLength(2);
    for (const count of [2, 1]) {
      await writers.goOn();
      await node.program!.stop();
      await node.serve(count);
      await node.untilSettled(count);
      expect(new Set((await node.placement("large")).flat()).size).toBe(count);
      expect(
        await eventually(
          async () => firstSegments(),
          ({ length }) => length === 2,
        ),
      ).toEqual(inodes);
    }
    await writers.goOn();
    expect(await writers.lost()).toEqual([]);
    for (const partition of [0, 1]) {
      const read = await node.says(`consume --topic large --partition ${partition} --from-beginning --max-messages 60`);
      expect(read === lines).toBe(true);
    }
    expect(await node.program!.stop()).toBe(0);
    await succeeds(`millrace check --strict ${node.dir}`);
  },
  TIMEOUT_MS,
);

test(
  "a compacted partition moves by links with its cleaner's checkpoint, and survives a kill with its gaps",
  async () => {
    const node = service();
    const soon = ["--set", "log.cleaner.backoff.ms=50"];
    await node.serve(2, ...soon);
    const configs = ["cleanup.policy=compact", "segment.bytes=1048576", "min.cleanable.dirty.ratio=0.01"];
    await node.says(`topics --create --topic c --replica-assignment 1 --config ${configs.join(" --config ")}`);
    const lineOf = (key: number, at: number) => `${key}:${at} ${"x".repeat(100_000)}\n`;
    const lines = Array.from({ length: 200 }, (_, at) => lineOf(at % 3 === 0 ? at + 1 : 0, at));
    await node.says("produce --topic c --property parse.key=true --property key.separator=:", lines.join(""));
    const dirs = [node.dir, `${node.dir}/millrace.brokers/2`];
    const cleanedIn = (dir: string) => {
      const path = `${dir}/cleaner-offset-checkpoint`;
      return Number(/^c 0 (\d+)$/m.exec(existsSync(path) ? readFileSync(path, "utf8") : "")?.[1] ?? -1);
    };
    const cleaned = await eventually(
      async () => cleanedIn(dirs[0]!),
      (offset) => offset >= 190,
    );
    // No further compaction replaces a file, on either broker.
    await node.says("configs --alter --topic c --add-config min.cleanable.dirty.ratio=1");
    const read = async () => (await node.says("consume --topic c --from-beginning -e")).match(/^\d+/gm);
    const before = await read();
    expect(before!.length).toBeWithin(67, 100);
    const inodeIn = (dir: string) => statSync(`${dir}/c-0/00000000000000000000.log`).ino;
    const inode = inodeIn(dirs[0]!);

    const partitions = [{ topic: "c", partition: 0, replicas: [2] }];
    writeFileSync(`${node.dir}.json`, JSON.stringify({ version: 1, partitions }));
    await node.says(`reassign --execute --reassignment-json-file ${node.dir}.json`);
    await node.until("topics --describe --topic c", /Leader: 2\tReplicas: 2\t/);
    expect(inodeIn(dirs[1]!)).toBe(inode);
    expect(cleanedIn(dirs[1]!)).toBeGreaterThanOrEqual(cleaned);
    await node.program!.kill();
    await node.serve(2, ...soon);
    await node.untilSettled(2);
    expect(await read()).toEqual(before);
    expect(await node.program!.stop()).toBe(0);
    await succeeds(`millrace check --strict ${node.dir}`);
  },
  TIMEOUT_MS,
);

test(
  "a new machine has spread its replicas when it is ready, so a client's assignment stays",
  async () => {
    const node = service();
    await node.serve(2, "--create-topics", "events:2:1");
    expect(node.program!.output).toMatch(/the replicas are in place[^]*^millrace ready/m);
    await killAll(node);
  },
  TIMEOUT_MS,
);

test(
  "a count below a replication factor is refused, and the brokers serve until the operator decides",
  async () => {
    const node = service();
    await node.serve(3, "--create-topics", "copied:1:3,single:3:1");
    await node.says("produce --topic copied", "one\n");
    await node.program!.stop();
    await node.serve(2);
    const { problems, status } = await eventually(
      () => node.health(),
      (health) => health.problems.some(({ reason }) => reason.includes("copied-0 has 3 replicas")),
    );
    expect(status).toBe("ok");
    expect((await node.placement("single")).flat().sort()).toEqual([1, 2, 3]);
    const command = commandIn(problems[0]!.reason, "cluster remove");
    await succeeds(`${command} ${flagsIn(problems[0]!.reason, /add (--fewer-replicas)/)[0]} -b ${node.address}`);
    await node.untilSettled(2);
    expect(existsSync(`${node.dir}/millrace.brokers/3`)).toBe(false);
    expect(await node.says("consume --topic copied --from-beginning --max-messages 1")).toBe("one\n");
    await killAll(node);
  },
  TIMEOUT_MS,
);

test(
  "a directory that is missing or copied is refused, and one that was half deleted is finished",
  async () => {
    const node = service();
    const folder = `${node.dir}/millrace.brokers`;
    await node.serve(2, "--create-topics", "copied:2:2");
    await node.says("produce --topic copied", "one\n");
    await node.program!.stop();

    renameSync(`${node.dir}/meta.properties`, `${node.dir}-meta`);
    expect(await node.refusal(...node.flags(2))).toContain("the first broker's data is gone");
    renameSync(`${node.dir}-meta`, `${node.dir}/meta.properties`);
    expect(await node.refusal(...node.flags(2), "--replace", "9")).toContain("no broker in");

    expect(await node.refusal("--set", `log.dirs=${folder}/2`)).toContain(`serve ${node.dir} with --brokers`);
    cpSync(`${folder}/2`, `${folder}/3`, { recursive: true });
    expect(await node.refusal(...node.flags(3))).toContain("are each node 2: move the copy away");
    expect(await fails(`millrace check ${node.dir}`)).toContain("are each node 2");

    rmSync(`${folder}/2`, { recursive: true });
    for (const name of ["copied-0", "copied-1"]) rmSync(`${folder}/3/${name}`, { recursive: true, force: true });
    new MachineFiles([node.dir]).remove(3);
    const missing = "node 2 of this machine has replicas, but no directory";
    await node.serve(1);
    await eventually(
      () => node.health(),
      ({ problems }) => problems.some(({ reason }) => reason.includes(missing)),
    );
    await node.program!.stop();
    await node.serve(2);
    const [line] = await node.program!.waitFor(/^broker 2: down.*/m, TIMEOUT_MS);
    expect(line).toContain(`mount its disk at ${folder}/2`);
    await node.program!.stop();
    await node.serve(2, ...flagsIn(line, /only if that is lost, add (--replace 2)/));
    await node.until("topics --describe --topic copied", /(Isr: \d,\d[^]*){2}/);
    expect([`${folder}/3`, `${folder}/3.removed`].filter(existsSync)).toEqual([]);
    expect(await node.says("consume --topic copied --from-beginning --max-messages 1")).toBe("one\n");
    await killAll(node);
  },
  TIMEOUT_MS,
);

test(
  "a broker that the cluster has removed stays stopped, and returns at the next start",
  async () => {
    const node = service();
    await node.serve(2);
    await node.untilSettled(2);
    await node.says("cluster remove 2");
    await eventually(
      () => node.health(),
      ({ brokers, status }) => status === "ok" && brokers![1]!.state === "removed",
    );
    expect(await node.program!.stop()).toBe(0);
    await node.serve(2);
    expect(await node.health()).toMatchObject({ status: "ok", brokers: [{ nodeId: 1 }, { nodeId: 2, restarts: 0 }] });
    await killAll(node);
  },
  TIMEOUT_MS,
);

test(
  "a further broker's directory is refused on another machine, and beside an older first broker",
  async () => {
    const first = service();
    const second = service();
    await second.start();
    await second.program!.stop();
    cpSync(second.dir, `${second.dir}-older`, { recursive: true });
    await second.serve(2);
    await first.start(...second.join);
    await killAll(first, second);
    const copyTo = (dir: string) =>
      cpSync(`${second.dir}/millrace.brokers`, `${dir}/millrace.brokers`, { recursive: true });
    copyTo(first.dir);
    expect(await first.refusal(...first.flags(1))).toContain("belongs to the machine of node 1, and this is node 3");
    copyTo(`${second.dir}-older`);
    const older = () => second.refusal(...second.flags(2), "--set", `log.dirs=${second.dir}-older`);
    expect(await older()).toContain(`${second.dir}-older is older than`);
    // As the previous release leaves it.
    rmSync(`${second.dir}-older/millrace.brokers/2/millrace.age`);
    expect(await older()).toContain("is from before broker 2 was added");
  },
  TIMEOUT_MS,
);

test(
  "a change of the count that is taken back half way ends with the replicas in place, and no throttle",
  async () => {
    const node = service();
    const slowly = ["--set", "auto.replica.rebalance.throttle=1000"];
    await node.start("--create-topics", "events:2:1");
    for (const partition of [0, 1]) {
      await node.says(`produce --topic events --partition ${partition}`, `${"x".repeat(100_000)}\n`.repeat(30));
    }
    const moveHalfWay = async (count: number) => {
      await node.program!.stop();
      await node.serve(count, ...slowly);
      await node.until("reassign --list", /events-\d/);
      await node.program!.stop();
    };
    const expectSettled = async (count: number, replicas: number[]) => {
      await node.untilSettled(count);
      expect((await node.placement("events")).flat().sort()).toEqual(replicas);
      expect(await node.says("configs --describe --entity-type topics --entity-name events")).not.toContain(
        "throttled",
      );
    };
    await moveHalfWay(2);
    // The move that has begun would take an hour.
    await node.serve(1, ...slowly);
    await expectSettled(1, [1, 1]);

    await node.program!.stop();
    await node.serve(2);
    await expectSettled(2, [1, 2]);
    await moveHalfWay(1);
    await node.serve(2);
    await expectSettled(2, [1, 2]);
    await killAll(node);
  },
  TIMEOUT_MS,
);
