/**
 * Prints the heap that each thing takes which clients can pile up, beside StateMemory's estimate, as lines of JSON.
 * Arguments: an empty folder, how many of each, and optionally a pattern of names.
 */
import { heapStats } from "bun:jsc";
import { configOf, openStore, systemMachine } from "../../../engine/embed/machine.ts";
import { STATE_KINDS } from "../../../engine/io/state_memory.ts";
import { prepareRuntime } from "../../../engine/io/runtime/prepare.ts";
import { RegistryState } from "../../../engine/registry/state/registry_state.ts";
import { Coordinators } from "../../../engine/server/kafka/coordinators.ts";
import { Tree } from "../../../engine/zookeeper/tree/tree.ts";
import { newZnode } from "../../../engine/zookeeper/tree/znode.ts";
import { STATE_PROPERTIES, StateMakers } from "../state_makers.ts";

export interface StateSize {
  readonly name: string;
  readonly bytes: number;
  readonly estimate: number;
}

const AT_ONCE = 250;
const [dir, countText, pattern = ""] = process.argv.slice(2) as [string, string, string?];
const options = { dir, flush: "os", properties: STATE_PROPERTIES } as const;
prepareRuntime({ writes: options, listens: false });
const alive = setInterval(() => {}, 1000);
const machine = systemMachine(undefined);
const store = await openStore(options, configOf(options, {}), machine);
const coordinators = Coordinators.of({ ...machine, store });
coordinators.start();
const make = new StateMakers(store, coordinators);
await make.prepare();
const registry = new RegistryState();
const tree = Tree.initial();
let next = 0;

function addSchema(subject: string): number {
  const text = JSON.stringify({ type: "fixed", name: subject, size: 1, doc: "x".repeat(200) });
  const value = { subject, version: 1, id: next, type: "AVRO", text, references: [], deleted: false } as const;
  for (const record of registry.recordsOf([{ kind: "version", value }])) registry.replay(record, { offset: 0 });
  return 0;
}

function addZnode(name: string): number {
  const root = tree.get("/")!;
  const fields = { data: new Uint8Array(10), acl: root.acl, owner: 0, ttlMs: 0, zxid: next, timeMs: Date.now() };
  tree.link(newZnode({ ...fields, path: Buffer.from(`/${name}`).toString() }));
  return 0;
}

const THINGS: Record<string, (id: string) => number | Promise<number>> = {
  "idle group: offsets only": (id) => make.offsets(id),
  "idle group: classic": async (id) => (await make.classicMember(id, true)) || make.offsets(id),
  "idle group: consumer": async (id) => (await make.consumerMember(id, true)) || make.offsets(id),
  "idle group: share": (id) => make.shareMember(id, true),
  "idle group: streams": async (id) => (await make.streamsMember(id, true)) || make.offsets(id),
  "group with 16 offsets": (id) => make.offsets(id, 16),
  "group with a classic member": (id) => make.classicMember(id),
  "group with a consumer member": (id) => make.consumerMember(id),
  "group with a share member": (id) => make.shareMember(id),
  "group with a streams member": (id) => make.streamsMember(id),
  "share partition": (id) => make.sharePartition(id),
  "transactional id": (id) => make.transactionalId(id),
  "producer in a partition": () => make.producer(next, 0, 5),
  ACL: (id) => make.acl(id),
  quota: (id) => make.quota(id),
  "SCRAM user": (id) => make.user(id),
  "group config": (id) => make.groupConfig(id),
  "schema of 260 bytes": addSchema,
  znode: addZnode,
};

async function pileUp(create: (id: string) => number | Promise<number>, count: number) {
  for (let made = 0; made < count; made += AT_ONCE) {
    const codes = await Promise.all(Array.from({ length: AT_ONCE }, () => create(`job-${1e11 + ++next}`)));
    if (codes.some((code) => code !== 0)) throw new Error(`refused with ${Math.max(...codes)}`);
  }
  const { stateMemory } = store.environment;
  const tracked = STATE_KINDS.reduce((sum, kind) => sum + stateMemory.figuresOf(kind).usedBytes, 0);
  // A collection frees buffers only after it has ended.
  for (let round = 0; round < 3; round++) await Bun.sleep((Bun.gc(true), 1));
  return { bytes: heapStats().heapSize, estimate: tracked + registry.bytes + tree.bytes };
}

for (const [name, create] of Object.entries(THINGS).filter(([each]) => new RegExp(pattern).test(each))) {
  const count = Number(countText);
  // The first ones also leave compiled code and buffers.
  const before = await pileUp(create, count / 2);
  const after = await pileUp(create, count);
  const each = (field: "bytes" | "estimate"): number => Math.round((after[field] - before[field]) / count);
  console.log(JSON.stringify({ name, bytes: each("bytes"), estimate: each("estimate") } satisfies StateSize));
}
coordinators.stop();
await store.close();
clearInterval(alive);
