import { expect, test } from "bun:test";
import { EMPTY_IMAGE } from "../../../../engine/cluster/metadata/image.ts";
import type { MetadataImage } from "../../../../engine/cluster/metadata/image.ts";
import type { MetadataRecord } from "../../../../engine/cluster/metadata/records.ts";
import { topicNamesInOrder } from "../../../../engine/server/kafka/topic_order.ts";
import { Chance } from "../../../support/chance.ts";
import { numberedId, replayed } from "../../../support/images.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

test("names are in order after few changes and after many, for images in any order", async () => {
  const chance = new Chance(5);
  const images: MetadataImage[] = [EMPTY_IMAGE];
  let id = 0;
  for (const count of [3, 3_000, 1, 10, 40, 2_500, 2]) {
    const gone = [...images.at(-1)!.topics()].slice(0, count >> 1);
    const records = gone.map(({ id: topicId }): MetadataRecord => ({
      kind: "removeTopic",
      version: 0,
      value: { topicId },
    }));
    for (const end = id + count; id < end; id++) {
      records.push({
        kind: "topic",
        version: 0,
        value: { name: `${chance.below(999)}-${id}`, topicId: numberedId(id) },
      });
    }
    images.push(replayed(images.at(-1)!, records));
  }
  const services = { clock: new ManualClock(), store: {} };
  const asked = [...images, ...images.toReversed(), images[5]!];
  const orders = await Promise.all(asked.map((image) => topicNamesInOrder(services, image)));
  expect(orders).toEqual(asked.map((image) => Array.from(image.topics(), ({ name }) => name).sort()));
});
