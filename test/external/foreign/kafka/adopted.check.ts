/**
 * A data directory that has lost its metadata log: the topics that `--adopt` makes from the folders hold every
 * record, group and open transaction, and Apache Kafka opens the directory afterwards.
 */
import { afterAll, afterEach, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { differences, fillBroker, readEverything } from "../../../support/programs/everything.ts";
import type { Everything } from "../../../support/programs/everything.ts";
import { endTransaction, fillGroups, readGroups } from "../../../support/programs/groups.ts";
import { Millrace, millrace, problemsIn } from "../../../support/programs/millrace.ts";
import { Program } from "../../../support/programs/process.ts";
import { Kafka, formatKafka, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: topics made from folders: ${WHY_NOT}`);

const root = mkdtempSync(join(tmpdir(), "millrace-adopted-"));
afterEach(() => Program.killAll());
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Drops empty partitions, which have either no directory or one with nothing to adopt. */
function withRecords(everything: Everything): Everything {
  return Object.fromEntries(Object.entries(everything).filter(([, { records }]) => records.length > 0));
}

describe.skipIf(WHY_NOT !== null)("topics made from the folders", () => {
  for (const writer of ["Millrace", "Kafka"] as const) {
    test(
      `that ${writer} wrote are whole, and Kafka opens them`,
      async () => {
        const dataDir = join(root, writer);
        if (writer === "Kafka") await formatKafka({ dataDir });
        const first = writer === "Kafka" ? await Kafka.start({ dataDir }) : await Millrace.start({ dataDir });
        await fillBroker(first.address, "m");
        const open = await fillGroups(first.port, "g");
        const lines = Array.from({ length: 100 }, (_, index) => `key ${index}:value\n`).join("");
        // The keys cover all partitions, because a partition that never held a record is not adopted.
        const to = ["--bootstrap-server", first.address, "--topic", "g-topic", "--key-separator", ":"];
        const produced = await millrace(["produce", ...to], lines);
        expect(produced).toMatchObject({ code: 0 });
        const written = withRecords(await readEverything(first.address));
        const groups = await readGroups(first.port);
        await first.stop();
        rmSync(join(dataDir, "__cluster_metadata-0"), { recursive: true });

        const adopting = await Millrace.start({ dataDir, args: ["--adopt"] });
        expect(differences(written, withRecords(await readEverything(adopting.address)))).toEqual([]);
        expect(await readGroups(adopting.port)).toEqual(groups);
        await endTransaction(adopting.port, open);
        const adopted = withRecords(await readEverything(adopting.address));
        await adopting.stop();
        expect(await problemsIn(dataDir)).toBe("");

        const kafka = await Kafka.start({ dataDir });
        expect(differences(adopted, withRecords(await readEverything(kafka.address)))).toEqual([]);
        await kafka.stop();
        expect(kafka.complaints()).toEqual([]);
      },
      TIMEOUT_MS,
    );
  }
});
