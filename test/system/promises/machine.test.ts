/** A release's machines with two brokers, and their backups, from `golden_machine.ts` and `golden_killed_machine.ts`. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { printed } from "../../support/cli/harness.ts";
import { eventually } from "../../support/node/nodes.ts";
import { CURRENT, FixedService } from "./fixed_service.ts";
import { ASSIGNMENTS, MACHINE, TWO_BROKERS, valuesFor, writeRound } from "./machine_contents.ts";
import { releasesSince, unpacked } from "./unpacked.ts";

const TIMEOUT_MS = 600_000;

async function expectRecords(service: FixedService, rounds: readonly string[]): Promise<void> {
  for (const topic of Object.keys(ASSIGNMENTS)) {
    const written = [0, 1].flatMap((partition) =>
      rounds
        .flatMap((round) => valuesFor(topic, partition, round))
        .map((value, offset) => ({ partition, offset, value })),
    );
    // A leader shows its records only once its follower has fetched from it.
    const read = await eventually(
      () => service.records(topic),
      ({ length }) => length >= written.length,
    );
    expect(read).toMatchObject(written);
  }
}

async function expectOpens(dir: string, flags: readonly string[], rounds: readonly string[]): Promise<void> {
  await using service = await FixedService.start(CURRENT, dir, MACHINE, flags);
  await expectRecords(service, rounds);
  const group = await eventually(() => service.says("groups --describe --group readers"));
  for (const partition of [0, 1]) expect(group).toMatch(new RegExp(`split +${partition} +3 `));
  await writeRound(service, "later");
  await expectRecords(service, [...rounds, "later"]);
  await service.stop();
}

async function expectServed(dir: string, flags: readonly string[], rounds: readonly string[]): Promise<void> {
  await printed(["check", "--strict", dir]);
  await expectOpens(dir, flags, rounds);
}

describe.each(releasesSince(5))("a machine of %s with two brokers", (release) => {
  const machine = unpacked(release, "machine");
  const backups = unpacked(release, "machine_backups");

  test(
    "serves the records and offsets of both",
    () => expectServed(machine.dir, TWO_BROKERS, ["first", "second"]),
    TIMEOUT_MS,
  );

  test.each([
    ["1", ["first"]],
    ["2", ["first", "second"]],
  ])(
    "is restored from backup %s",
    async (number, rounds) => {
      const dir = join(backups.root, number);
      expect(await printed(["restore", backups.dir, dir, "--backup", number])).toContain("--brokers 2");
      await expectServed(dir, TWO_BROKERS, rounds);
    },
    TIMEOUT_MS,
  );

  test(
    "is restored as a single node",
    async () => {
      const dir = join(backups.root, "standalone");
      await printed(["restore", backups.dir, dir, "--standalone"]);
      await expectServed(dir, [], ["first", "second"]);
    },
    TIMEOUT_MS,
  );
});

describe.each(releasesSince(6))("a killed machine of %s with two brokers", (release) => {
  const machine = unpacked(release, "killed_machine");
  const backups = unpacked(release, "killed_machine_backups");

  test(
    "recovers every acknowledged record and offset",
    async () => {
      await expectOpens(machine.dir, TWO_BROKERS, ["first", "second"]);
      await printed(["check", "--strict", machine.dir]);
    },
    TIMEOUT_MS,
  );

  test(
    "is restored from its backup",
    async () => {
      const dir = join(backups.root, "restored");
      expect(await printed(["restore", backups.dir, dir])).toContain("--brokers 2");
      await expectServed(dir, TWO_BROKERS, ["first", "second"]);
    },
    TIMEOUT_MS,
  );

  test(
    "is restored as a single node",
    async () => {
      const dir = join(backups.root, "standalone");
      await printed(["restore", backups.dir, dir, "--standalone"]);
      await expectServed(dir, [], ["first", "second"]);
    },
    TIMEOUT_MS,
  );
});
