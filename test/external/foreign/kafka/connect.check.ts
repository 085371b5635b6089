/** The contract of `connect` against Apache Kafka, with both versions of its transaction protocol. */
import { describe, expect, test } from "bun:test";
import { statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { connect } from "../../../../engine/embed/index.ts";
import { describeConnection } from "../../../support/connection/contract.ts";
import { newDirectory } from "../../../support/connection/places.ts";
import type { Place } from "../../../support/connection/places.ts";
import { Kafka, formatKafka, whyNoKafka } from "../../../support/kafka/kafka.ts";

const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: connect to Kafka: ${WHY_NOT}`);

function placeOf(kafka: Kafka): Place {
  return { target: `kafka://${kafka.address}`, [Symbol.asyncDispose]: () => kafka.kill() };
}

async function startKafka(format: { readonly release?: string }): Promise<Place> {
  const directory = newDirectory();
  await formatKafka({ dataDir: directory.target, ...format });
  const kafka = await Kafka.start({ dataDir: directory.target });
  return {
    ...placeOf(kafka),
    async [Symbol.asyncDispose]() {
      await kafka.kill();
      await directory[Symbol.asyncDispose]();
    },
  };
}

describe.skipIf(WHY_NOT !== null)("connect", () => {
  describeConnection("Apache Kafka", () => startKafka({}), false);
  // The features of that release include transaction.version 0.
  describeConnection("Apache Kafka with the features of 3.9", () => startKafka({ release: "3.9" }), false);

  test("a queue is refused, and leaves no topic", async () => {
    await using place = await startKafka({});
    await using db = await connect(place.target);
    await expect(db.queue("jobs")).rejects.toMatchObject({
      code: "UNSUPPORTED_VERSION",
      message: expect.stringContaining("queue"),
    });
    // The controller creates topics in order, so the queue's would be listed with this one.
    await db.topic("later");
    expect(await db.listTopics()).toEqual(["later"]);
  }, 300_000);

  test("a position that has outlived its records is out of range, and no other", async () => {
    await using directory = newDirectory();
    const dataDir = directory.target;
    const segment = join(dataDir, "t-0", `${"0".repeat(20)}.log`);
    await formatKafka({ dataDir });
    const sizes: number[] = [];
    {
      await using place = placeOf(await Kafka.start({ dataDir }));
      await using db = await connect(place.target);
      const topic = await db.topic("t");
      for (const name of ["kept", "ahead"]) {
        await topic.append({ value: name });
        await (await topic.position(name)).save(await Array.fromAsync(topic.read()));
        sizes.push(statSync(segment).size);
      }
    }
    truncateSync(segment, sizes[0]);
    await using place = placeOf(await Kafka.start({ dataDir }));
    await using db = await connect(place.target);
    const topic = await db.topic("t");
    await topic.append([{ value: 1 }, { value: 2 }]);
    const unread = async (name: string) => Array.fromAsync(topic.read({ from: await topic.position(name) }));
    expect(await unread("kept")).toMatchObject([{ value: 1 }, { value: 2 }]);
    await expect(unread("ahead")).rejects.toThrow("ahead of the log");
  }, 300_000);
});
