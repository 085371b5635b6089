/** Which losses of records with acks=1 an expired session explains. */
import { expect, test } from "bun:test";
import type { MetadataImage } from "../../engine/cluster/metadata/image.ts";
import { LeaderAcks } from "./leader_acks.ts";
import type { WholeCluster } from "./whole_cluster.ts";

const BROKER = 3;

function imageOf(leader: number, leaderEpoch: number, broker: object = {}): MetadataImage {
  return {
    topic: () => ({ partitions: [{ leader, leaderEpoch, lastKnownElr: [] }] }),
    brokers: new Map([[BROKER, { epoch: 7, fenced: false, inControlledShutdown: false, ...broker }]]),
  } as unknown as MetadataImage;
}

/** The session expires in epoch 0, `images` are committed, and a record of `epoch` is lost. */
function check(images: readonly MetadataImage[], epoch: number): void {
  const cluster = { image: imageOf(BROKER, 0), nodes: [] } as unknown as WholeCluster;
  const acks = new LeaderAcks();
  acks.expired(cluster, BROKER);
  for (const image of images) {
    acks.committed(cluster, cluster.image, image);
    cluster.image = image;
  }
  acks.acknowledged.push({ partition: 0, offset: 0, value: "h", epoch });
  acks.check([[]]);
}

const DEPOSED = [imageOf(BROKER, 1), imageOf(2, 2)];
const FENCED = [...DEPOSED, imageOf(2, 2, { fenced: true })];

test("an expiry covers the epochs that the broker leads until its fence", () => {
  expect(() => check(FENCED, 1)).not.toThrow();
});

test.each<[string, readonly MetadataImage[], number]>([
  ["the next leader's epoch", FENCED, 2],
  ["an epoch after the fence", [...FENCED, imageOf(BROKER, 3), imageOf(2, 4, { fenced: true })], 3],
  ["a later epoch without a fence", DEPOSED, 1],
  ["a shutdown", [imageOf(BROKER, 1, { inControlledShutdown: true }), ...FENCED], 1],
  ["another registration", [...DEPOSED, imageOf(2, 2, { epoch: 8, fenced: true })], 1],
])("an expiry does not cover %s", (_name, images, epoch) => {
  expect(() => check(images, epoch)).toThrow("no leader has failed");
});
