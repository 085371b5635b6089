import { expect, test } from "bun:test";
import { connect } from "../../../../engine/embed/index.ts";
import { nodes } from "../../../support/connection/places.ts";

test("a transaction that times out is repeated with a longer timeout", async () => {
  await using place = await nodes(3, { "transaction.abort.timed.out.transaction.cleanup.interval.ms": 200 });
  await using db = await connect(place.target);
  const topic = await db.topic("large", { values: "bytes", config: { "max.message.bytes": 1_000 } });
  const records = Array.from({ length: 6 }, () => ({ value: new Uint8Array(600) }));
  await topic.append(records);
  // Each batch waits for at least one fsync, so the six outlast the first timeout.
  place.kit.slowDisk(1_100);
  const addresses = await topic.append(records);
  place.kit.heal();
  expect(addresses[0]!.offset).toBeGreaterThan(7);
  expect(await Array.fromAsync(topic.read())).toHaveLength(12);
}, 180_000);
