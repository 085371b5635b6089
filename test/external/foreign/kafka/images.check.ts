/** Replays random metadata logs in Millrace and Apache Kafka. The snapshots must match, including epochs. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { EMPTY_IMAGE } from "../../../../engine/cluster/metadata/image.ts";
import { imageRecords } from "../../../../engine/cluster/metadata/image_records.ts";
import { decodeMetadataRecord, encodeMetadataRecord } from "../../../../engine/cluster/metadata/records.ts";
import type { MetadataRecord } from "../../../../engine/cluster/metadata/records.ts";
import { randomLog } from "../../../support/metadata/random_records.ts";
import { Chance } from "../../../support/chance.ts";
import { replayed } from "../../../support/images.ts";
import { seedFromEnvironment } from "../../../support/programs/seeded_random.ts";
import { kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";

const LOGS = 240;
const RECORDS = 150;
const TIMEOUT_MS = 600_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: metadata images beside Kafka: ${WHY_NOT}`);

/** Lists that Kafka keeps in a hash map, or sorts. */
const UNORDERED: ReadonlySet<string> = new Set(["endPoints", "features", "entity", "logDirs"]);

const hexOf = (record: MetadataRecord): string => Buffer.from(encodeMetadataRecord(record)).toString("hex");
const recordOf = (hex: string): MetadataRecord => decodeMetadataRecord(Buffer.from(hex, "hex"));

/** Kafka 4 drops the ZooKeeper migration state and the owner of the last producer ID block. */
function linesOf(snapshot: readonly string[]): string[] {
  return snapshot
    .map(recordOf)
    .filter(({ kind }) => kind !== "zkMigrationState")
    .map((record) => {
      const value = record.kind === "producerIds" ? record.value.nextProducerId : record.value;
      const fields = Object.entries(typeof value === "number" ? { value } : value).map(
        ([name, field]: [string, unknown]) => {
          if (field instanceof Uint8Array) return `${name}=${field.join()}`;
          return `${name}=${
            UNORDERED.has(name)
              ? (field as unknown[])
                  .map((item) => JSON.stringify(item, Object.keys(item as object).sort()))
                  .sort()
                  .join()
              : JSON.stringify(field)
          }`;
        },
      );
      return `${record.kind} v${record.version} ${fields.sort().join(" ")}`;
    })
    .sort();
}

test.skipIf(WHY_NOT !== null)(
  "every kind of record changes an image as it does Kafka's, at every metadata.version",
  async () => {
    const chance = new Chance(seedFromEnvironment());
    const logs = Array.from({ length: LOGS }, (_, at) => randomLog(chance, 7 + (at % 24), RECORDS));
    const input = logs.map((log) => `${log.map(hexOf).join(" ")}\n`).join("");
    const { stdout } = await kafkaTool(join(import.meta.dir, "ReplayImages.java"), [], {
      input,
      timeoutMs: TIMEOUT_MS,
    });
    const theirs = stdout.trimEnd().split("\n");
    expect(theirs.length).toBe(LOGS);
    for (const [at, log] of logs.entries()) {
      expect(linesOf([...imageRecords(replayed(EMPTY_IMAGE, log))].map(hexOf))).toEqual(
        linesOf(theirs[at]!.split(" ")),
      );
    }
  },
  TIMEOUT_MS,
);
