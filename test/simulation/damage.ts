/**
 * A disk that does not keep what it has acknowledged. The others must make up for it, so this happens to one broker
 * of a cluster that is whole. Two kinds of damage are left out, because a broker does not notice them: that below
 * the place where recovery begins to read, and that of a leader epoch, which no checksum covers.
 */
import { METADATA_LOG_DIRECTORY } from "../../engine/log/directory_names.ts";
import { batchesIn } from "../../engine/model/batch_run.ts";
import { LEADER_EPOCH_AT, MAGIC_AT, baseOffsetOf } from "../../engine/model/record_batch.ts";
import type { Chance } from "../support/chance.ts";
import { numberedId } from "../support/images.ts";
import { DATA_DIR } from "../support/log_harness.ts";
import { TOPIC } from "./actors.ts";
import type { WholeNode } from "./whole_node.ts";

/** What becomes of the bytes of a batch. */
const DECAYS: Readonly<Record<string, (batch: Uint8Array, chance: Chance) => void>> = {
  "a bit flips": (batch, chance) => {
    const at = chance.one([...batch.keys()].filter((each) => each < LEADER_EPOCH_AT || each >= MAGIC_AT));
    batch[at]! ^= 1 << chance.below(8);
  },
  "a write was lost": (batch) => void batch.fill(0),
  "a write went to the wrong place": (batch, chance) => void batch.copyWithin(1 + chance.below(batch.length - 1), 0),
};

/** The node is without power afterwards. Returns what has happened. */
export function damage(node: WholeNode, chance: Chance): string {
  const logs = [...node.store!.partitions.opened()].filter(({ topic }) => topic === TOPIC);
  node.powerOff(chance);
  if (logs.length === 0 || chance.is(0.4)) {
    node.format(numberedId(800 + node.id));
    return `${node.name} has a new disk`;
  }
  const { index } = chance.one(logs);
  const dir = `${DATA_DIR}/${chance.is(0.3) ? METADATA_LOG_DIRECTORY : `${TOPIC}-${index}`}`;
  const names = node.disk.exists(dir) ? node.disk.list(dir) : [];
  const name = names.findLast((each) => each.endsWith(".log"));
  const readFrom = Number.parseInt(names.findLast((each) => each.endsWith(".snapshot")) ?? "0", 10);
  const bytes = node.disk.readAll(`${dir}/${name}`) ?? new Uint8Array();
  const spans = [...batchesIn(bytes, 0, bytes.length)].filter((span) => baseOffsetOf(bytes, span.start) >= readFrom);
  if (spans.length === 0) return `${node.name} loses power`;
  const { end, start } = chance.one(spans);
  const decay = chance.one(Object.keys(DECAYS));
  DECAYS[decay]!(bytes.subarray(start, end), chance);
  node.disk.install(`${dir}/${name}`, bytes);
  return `${decay} on ${node.name}, in ${dir}/${name} from ${start} to ${end}`;
}
