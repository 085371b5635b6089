/** Decides from the flags and the data directory which brokers a machine runs. */
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import { FIRST_SLOT, PROCESS_BYTES_MIN, autoBrokerCount } from "../../../core/config/machine_config.ts";
import { clusterRole } from "../../../core/config/member_config.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { memoryLimit, memoryShare, processorShare } from "../../../io/machine_share.ts";
import { slotDirectory } from "../../../storage/directory/machine_directory.ts";
import type { Flags } from "../../../tools/shell/command.ts";
import { directoriesOf, metaOf } from "../../../tools/shell/node_directory.ts";
import { bytesText } from "../../../tools/shell/units.ts";
import { WHOLE_MACHINE } from "../node_start.ts";
import { MachineFiles } from "./machine_files.ts";

export interface MachinePlan {
  /** Slots above it are drained and removed. */
  readonly count: number;
  /** Every slot to run, in ascending order. */
  readonly slots: readonly number[];
  /** The further slots that have no data yet. */
  readonly added: readonly number[];
  /** The --replace of the first broker, and that of the added ones. */
  readonly replace: { readonly first?: string; readonly added?: string };
  readonly files: MachineFiles;
}

/** `auto` never lowers the count, so that a smaller limit does not move data. Throws UsageError. */
export function brokerCount(wanted: string, autoCount: number, lastSlot: number, limitBytes: number): number {
  if (wanted === "auto") return Math.max(lastSlot, autoCount);
  const count = Number(wanted);
  if (count <= lastSlot || count * PROCESS_BYTES_MIN <= limitBytes) return count;
  const need = `${count} brokers need at least ${bytesText(count * PROCESS_BYTES_MIN)} of memory`;
  throw new UsageError(`${need}, and the limit is ${bytesText(limitBytes)}: run fewer, or raise the limit`);
}

/** Returns null for a single broker, which needs no supervisor. Throws UsageError and DataDirectoryError. */
export function planMachine(flags: Flags, config: BrokerConfig): MachinePlan | null {
  const dirs = directoriesOf(config);
  const files = new MachineFiles(dirs);
  const existing = files.slots();
  const lastSlot = existing.at(-1) ?? FIRST_SLOT;
  if (existing.length > 0 && !config.isSet("machine.brokers")) {
    const advice = `add --brokers ${lastSlot}, or --brokers 1 to move all replicas to the first`;
    throw new UsageError(`${dirs[0]} has the data of ${existing.length + 1} brokers: ${advice}`);
  }
  if (config.text("machine.brokers") !== "1" || existing.length > 0) checkSettings(flags, config);
  const autoCount = autoBrokerCount(processorShare(), memoryShare(), config.number("memory.budget.bytes"));
  const count = brokerCount(config.text("machine.brokers")!, autoCount, lastSlot, memoryLimit());
  if (count === 1 && existing.length === 0) return null;
  files.refuseFaults(existing);
  const wanted = Array.from({ length: count }, (_, index) => FIRST_SLOT + index);
  const added = wanted.filter((slot) => slot > FIRST_SLOT && !(existing.includes(slot) && files.hasBroker(slot)));
  const slots = [...wanted, ...existing.filter((slot) => slot > count)];
  return { count, slots, added, replace: planReplace(flags, dirs[0], existing, added), files };
}

/** For a single broker that holds the lock: finishes what a supervisor has left. Returns warnings. */
export function tidyMachine(config: BrokerConfig): string[] {
  return new MachineFiles(directoriesOf(config)).tidy();
}

/** Also for an `auto` that comes to one, so that the same command works on a larger machine. */
function checkSettings(flags: Flags, config: BrokerConfig): void {
  if (clusterRole(config) === "controller") {
    throw new UsageError("this node is only a controller: leave out --brokers and machine.brokers");
  }
  if (config.listeners.listeners.some(({ port }) => port === 0)) {
    throw new UsageError("--brokers derives the further ports from the first broker's: give another port than 0");
  }
  if (flags.switch("adopt")) throw new UsageError("--adopt is for a single broker: leave out --brokers at first");
}

function planReplace(
  flags: Flags,
  dir: string,
  existing: readonly number[],
  added: readonly number[],
): MachinePlan["replace"] {
  const replaced = flags.number("replace");
  const firstId = metaOf(dir)?.nodeId;
  if (replaced === undefined) {
    if (firstId !== undefined || existing.length === 0) return {};
    // An empty first broker would found a new cluster, or join as a new node.
    const advice = "restore it, or if other machines have the metadata, add --join HOST:PORT --replace ID";
    throw new UsageError(`${dir} has further brokers, but the first broker's data is gone: ${advice}`);
  }
  if (firstId === undefined) return { first: String(replaced), added: WHOLE_MACHINE };
  // The flag may stay on the command line, and says nothing about a disk that goes missing later.
  if (firstId === replaced) return { first: String(replaced) };
  if (existing.some((slot) => metaOf(slotDirectory(dir, slot))?.nodeId === replaced)) return {};
  if (added.length > 0) return { added: String(replaced) };
  throw new UsageError(`--replace ${replaced}: no broker in ${dir} is that node, and none is empty: see --dir`);
}
