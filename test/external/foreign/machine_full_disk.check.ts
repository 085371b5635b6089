/** On a disk that is full to the last block, a machine with several brokers does what the single node did. */
import { expect, test } from "bun:test";
import { rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { TIMEOUT_MS, killAll } from "../../support/node/machines.ts";
import { eventually } from "../../support/node/nodes.ts";
import { services } from "../../support/node/services.ts";
import { LoopFileSystem, whyNoLoopDevices } from "../../support/programs/block_device.ts";
import { fillCompletely } from "../../support/programs/full_disk.ts";
import { problemsIn } from "../../support/programs/millrace.ts";

const service = services();
const SOON = ["--set", "log.segment.delete.delay.ms=100"];
const LINES = Array.from({ length: 60 }, (_, at) => `${at} ${"x".repeat(200_000)}\n`).join("");

test.skipIf(whyNoLoopDevices() !== null)(
  "reassign refuses a copy that may not fit, unless it is told to ignore that",
  async () => {
    const fileSystem = LoopFileSystem.make("400M");
    const node = service(join(fileSystem.mountPoint, "data"));
    try {
      await node.serve(2, "--create-topics", "large:1:1");
      for (let round = 0; round < 8; round++) await node.says("produce --topic large --batch-size 250000", LINES);
      const [[holder]] = (await node.placement("large")) as [[number]];
      const file = `${fileSystem.mountPoint}/plan.json`;
      const partitions = [{ topic: "large", partition: 0, replicas: [3 - holder] }];
      writeFileSync(file, JSON.stringify({ version: 1, partitions }));
      const command = `reassign --execute --reassignment-json-file ${file}`;
      const { code, error } = await node.run(command);
      expect(error).toMatch(/large-0 needs \d+ MiB of free space on broker .* give --ignore-free-space/);
      expect([code, await node.placement("large")]).toEqual([1, [[holder]]]);
      await node.says(`${command} --ignore-free-space`);
      await eventually(
        () => node.placement("large"),
        (replicas) => Bun.deepEquals(replicas, [[3 - holder]]),
      );
    } finally {
      await killAll(node);
      fileSystem.remove();
    }
  },
  TIMEOUT_MS,
);

test.skipIf(whyNoLoopDevices() !== null).each([[[1]], [[1, 3]], [[1, 3, 1]]])(
  "with the counts %j",
  async (counts) => {
    const fileSystem = LoopFileSystem.make("400M");
    const node = service(join(fileSystem.mountPoint, "data"));
    try {
      await node.serve(1, ...SOON, "--create-topics", "kept:6:1,doomed:6:1");
      for (const topic of ["kept", "doomed"]) await node.says(`produce --topic ${topic} --batch-size 250000`, LINES);
      for (const count of counts.slice(1)) {
        await node.program!.stop();
        await node.serve(count, ...SOON);
        await node.untilSettled(count);
      }
      const readKept = async () => (await node.says("consume --topic kept --from-beginning -e")).split("\n").sort();
      const all = LINES.split("\n").sort();

      const fillers = await fillCompletely(fileSystem.mountPoint);
      expect((await node.run("topics --create --topic wide --partitions 9000")).error).toContain("ENOSPC");
      await fillCompletely(fileSystem.mountPoint);
      expect(await readKept()).toEqual(all);
      await node.says("topics --delete --topic doomed");
      await eventually(
        () => Promise.resolve(statfsSync(fileSystem.mountPoint)),
        ({ bfree, bsize }) => bfree * bsize > LINES.length,
      );

      for (const filler of fillers) rmSync(filler);
      await node.says("topics --create --topic later --partitions 3");
      await node.says("produce --topic later", "one\n");
      expect(await readKept()).toEqual(all);
      expect(node.program!.output).not.toMatch(/a broker has failed|left the quorum/);
      expect(await node.program!.stop()).toBe(0);
      await node.serve(counts.at(-1)!);
      expect((await node.says("topics --list")).trim().split("\n")).toEqual(["kept", "later"]);
      expect(await node.program!.stop()).toBe(0);
      expect(await problemsIn(node.dir)).toBe("");
    } finally {
      await killAll(node);
      fileSystem.remove();
    }
  },
  TIMEOUT_MS,
);
