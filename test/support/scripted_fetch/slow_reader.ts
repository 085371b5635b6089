/** What can happen to a response between its first byte and its last. */
import { ok, deepStrictEqual as same } from "node:assert";
import { numberedBatch } from "./batches.ts";
import { Rig } from "./rig.ts";
import { PLAIN } from "./setting.ts";
import type { WireClient } from "./wire_client.ts";

/** A response of two large batches fills it three times. */
const SOCKET_BYTES = 50_000;
const BATCH_BYTES = numberedBatch("large", 0).length;

const STEPS = {
  receive: (_, client) => client.receiveSome(),
  evict: (rig) => rig.evict(),
  flip: (rig) => rig.flip(2 * BATCH_BYTES - 2),
  read: (rig) => rig.completeReads(),
  truncate(rig) {
    rig.follow();
    rig.truncateAndLead(1);
    rig.append(0, numberedBatch("large", 2));
  },
  "delete topic": (rig) => rig.deleteTopic(),
} satisfies Record<string, (rig: Rig, client: WireClient) => void>;

type Step = keyof typeof STEPS;
type Outcome = "whole" | "closed";

/** Each happens once, and only the first of them. */
const LOSSES: readonly Step[] = ["flip", "truncate", "delete topic"];

/** Runs every script of `depth` steps. The client gets the bytes that were planned, or a part of them and the end. */
export function exploreSending(depth: number): Outcome[] {
  const planned = send([]).bytes;
  return Array.from(scriptsOf(depth), (script) => {
    try {
      const { bytes, isClosed } = send(script);
      ok(bytes.equals(planned.subarray(0, bytes.length)), "other bytes were sent than were planned");
      same({ isClosed }, { isClosed: bytes.length < planned.length });
      ok(!isClosed || script.some((step) => LOSSES.includes(step)), "intact records were not sent");
      return isClosed ? "closed" : "whole";
    } catch (error) {
      throw new Error(`after ${script.join(", ")}: ${(error as Error).message}`, { cause: error });
    }
  });
}

function* scriptsOf(depth: number): Generator<Step[]> {
  if (depth === 0) return yield [];
  for (const script of scriptsOf(depth - 1)) {
    const hasLoss = script.some((step) => LOSSES.includes(step));
    for (const step of Object.keys(STEPS) as Step[]) if (!hasLoss || !LOSSES.includes(step)) yield [...script, step];
  }
}

function send(script: readonly Step[]): { bytes: Buffer; isClosed: boolean } {
  const rig = new Rig({ ...PLAIN, batches: "large" });
  for (const number of [0, 1]) rig.append(0, numberedBatch("large", number));
  rig.time.settle();
  rig.commit();
  const client = rig.connect(SOCKET_BYTES);
  client.send([{ partition: 0, fetchOffset: 0, partitionMaxBytes: 2 * BATCH_BYTES }], { maxWaitMs: 0, minBytes: 1 });
  const run = (step: Step): void => {
    STEPS[step](rig, client);
    rig.time.settle();
  };
  rig.time.settle();
  script.forEach(run);
  while (client.peer.available > 0 || rig.hasHeldReads) run(rig.hasHeldReads ? "read" : "receive");
  same({ coldReads: rig.disk.coldReads, borrowed: rig.disk.borrowed }, { coldReads: 0, borrowed: 0 });
  return { bytes: client.received, isClosed: client.peer.isClosed };
}
