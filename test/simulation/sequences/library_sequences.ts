/** Step-by-step reproductions of the known bugs of the library's `connect`. */
import { expect } from "bun:test";
import type { Connection, ConnectionTopic } from "../../../engine/embed/database/api.ts";
import { CONTROLLER } from "../cluster.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { connectIn } from "../library/connect.ts";

export function libraryHarness(): ClusterHarness {
  const internal = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };
  const harness = new ClusterHarness(1, 3, internal);
  harness.createTopic("t", [[1, 2, 3]], { "min.insync.replicas": "2" });
  harness.until(() => harness.cluster.nodes.every(({ store }) => store?.image.topic("t") !== undefined));
  return harness;
}

export function openTopic(
  { cluster, world }: ClusterHarness,
  name: string,
  timeoutMs?: number,
): { readonly db: Connection; readonly topic: ConnectionTopic<number> } {
  const hosts = cluster.nodes.map((node) => node.name);
  const db = world.wait(connectIn(world, name, hosts, timeoutMs));
  return { db, topic: world.wait(db.topic<number>("t")) };
}

function outcomeOf({ world }: ClusterHarness, write: Promise<unknown>): string {
  return world.wait(
    write.then(
      () => "written",
      ({ name }: Error) => name,
    ),
  );
}

export const LIBRARY_SEQUENCES: Readonly<Record<string, () => void>> = {
  "unconfirmed-lookup": () => {
    const harness = libraryHarness();
    const { world } = harness;
    const writer = openTopic(harness, "writer").topic;
    const reader = openTopic(harness, "reader").topic;
    world.wait(writer.append({ key: "k", value: 1 }));
    expect(world.wait(reader.get("k"))?.value).toBe(1);
    for (const other of [CONTROLLER, "n2", "n3"]) {
      world.network.cut("n1", other);
      world.network.cut(other, "n1");
    }
    world.wait(writer.append({ key: "k", value: 2 }));
    expect(world.wait(reader.get("k"))?.value).toBe(2);
  },
  "unverified-check": () => {
    const harness = libraryHarness();
    const { db, topic } = openTopic(harness, "writer");
    harness.world.wait(topic.append({ key: "checked", value: 1 }));
    const write = db.atomic().check(topic, "checked", { ifLastOffset: null }).append(topic, { key: "k", value: 1 });
    // The position makes it a transaction.
    const position = harness.world.wait(topic.position("p"));
    write.save(position, harness.world.wait(Array.fromAsync(topic.read())));
    expect(outcomeOf(harness, write.commit())).toBe("ConflictError");
  },
  "unguarded-position": () => {
    const harness = libraryHarness();
    const { world } = harness;
    const users = [openTopic(harness, "one"), openTopic(harness, "other")];
    const address = world.wait(users[0]!.topic.append({ value: 1 }));
    const writes = users.map(({ db, topic }) =>
      db
        .atomic()
        .append(topic, { value: 2 })
        .save(world.wait(topic.position("p")), address),
    );
    expect(writes.map((write) => outcomeOf(harness, write.commit()))).toEqual(["written", "ConflictError"]);
  },
};
