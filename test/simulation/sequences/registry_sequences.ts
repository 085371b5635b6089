/** Step-by-step reproductions of the known bugs of the schema registry. */
import { expect } from "bun:test";
import { SCHEMAS_TOPIC } from "../../../engine/core/model/topic_name.ts";
import { avroRecord } from "../../support/registry/rest.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { SCHEMAS_CONFIGS } from "../actors/registry_user.ts";

export function registryHarness(brokers = 3, properties: Readonly<Record<string, string>> = {}): ClusterHarness {
  const cleaning = { "log.cleaner.backoff.ms": "100", "log.cleaner.dedupe.buffer.size": "2097152" };
  const harness = new ClusterHarness(1, brokers, { ...cleaning, "log.initial.task.delay.ms": "0", ...properties });
  harness.createTopic(SCHEMAS_TOPIC, [[1, 2, 3]], SCHEMAS_CONFIGS);
  harness.until(() => harness.cluster.nodes.every(({ broker }) => broker?.registry != null));
  return harness;
}

export function send(harness: ClusterHarness, id: number, method: string, target: string, body: object = {}) {
  const [path = "", query = ""] = target.split("?");
  return harness.node(id).broker!.registry!.respond({ method, path, query, body: JSON.stringify(body) }, null);
}

export function register(harness: ClusterHarness, id: number, name: string): number {
  const { body } = harness.world.wait(
    send(harness, id, "POST", `/subjects/${name}/versions`, { schema: avroRecord(name) }),
  );
  return (JSON.parse(body) as { id: number }).id;
}

export const REGISTRY_SEQUENCES: Readonly<Record<string, () => void>> = {
  "forgotten-schema-id": () => {
    const harness = registryHarness();
    register(harness, 3, "kept");
    const id = register(harness, 3, "Doomed");
    for (const query of ["", "?permanent=true"])
      harness.world.wait(send(harness, 3, "DELETE", `/subjects/Doomed${query}`));
    // Later records roll the segment, so that compaction reaches the schema.
    const isStored = () => harness.valuesAt(2, SCHEMAS_TOPIC)!.some((value) => value.includes(`"id":${id},`));
    for (let round = 0; round < 2_000 && isStored(); round++) {
      harness.world.wait(send(harness, 3, "PUT", "/config", { compatibility: "FULL" }));
    }
    if (isStored()) throw new Error("the deleted schema was not compacted away");
    harness.node(1).kill();
    harness.until(() => harness.partition(SCHEMAS_TOPIC).leader === 2);
    expect(register(harness, 3, "next")).toBeGreaterThan(id);
  },
  "uncommitted-schema": () => {
    const harness = registryHarness();
    const id = register(harness, 1, "first") + 1;
    const { log } = harness.node(1).store!.partitions.find(SCHEMAS_TOPIC, 0)!;
    const end = log.logEndOffset;
    for (const follower of ["n2", "n3"]) harness.world.network.cut("n1", follower);
    void send(harness, 1, "POST", "/subjects/lost/versions", { schema: avroRecord("lost") });
    harness.until(() => log.logEndOffset > end);
    let status = 0;
    void send(harness, 1, "GET", `/schemas/ids/${id}`).then((response) => (status = response.status));
    const untilMs = harness.world.time.nowMs + 100;
    harness.until(() => harness.world.time.nowMs > untilMs);
    harness.node(1).kill();
    harness.world.network.powerOff("n1");
    harness.until(() => harness.partition(SCHEMAS_TOPIC).leader === 2);
    expect(register(harness, 2, "other")).toBe(id);
    expect(status).not.toBe(200);
  },
  "replaced-registry-leader": () => {
    const harness = registryHarness();
    const { network, time } = harness.world;
    const unknown = register(harness, 1, "first") + 1;
    expect(harness.world.wait(send(harness, 1, "GET", `/schemas/ids/${unknown}`)).status).toBe(404);
    network.cut("controller", "n1");
    harness.reassign(SCHEMAS_TOPIC, [2, 3]);
    harness.until(() => harness.node(2).store!.image.topic(SCHEMAS_TOPIC)!.partitions[0]!.leader === 2);
    const id = register(harness, 2, "second");
    const response = send(harness, 1, "GET", `/schemas/ids/${id}`);
    time.after(100, () => network.mendAll());
    expect(harness.world.wait(response).status).toBe(200);
  },
  "second-registry": () => {
    const harness = registryHarness();
    const id = register(harness, 2, "ours");
    const key = Buffer.from('{"keytype":"SCHEMA","subject":"theirs","version":1,"magic":1}');
    const value = Buffer.from(JSON.stringify({ subject: "theirs", version: 1, id, schema: '"int"', deleted: false }));
    expect(harness.produce(SCHEMAS_TOPIC, { key, value }).errorMessage ?? "").toContain("built-in schema registry");
  },
};
