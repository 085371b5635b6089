/** The processes of a node that stands for a machine. */
import { SystemMachineWatch } from "../../engine/tools/bench/machine_watch.ts";
import { childrenOf } from "../../engine/tools/bench/process_tree.ts";

export interface MachineProcesses {
  /** Null if the machine has one broker. */
  readonly supervisor: number | null;
  /** In the order in which they were started. */
  readonly brokers: readonly number[];
}

/** The launcher is left out: it only waits, and the image and the single file have none. */
export function processesOf(startedPid: number, brokerCount: number): MachineProcesses {
  const isLauncher = new SystemMachineWatch().commandLine(startedPid).includes("launcher.mjs");
  const pid = isLauncher ? childrenOf(startedPid)[0]! : startedPid;
  if (brokerCount === 1) return { supervisor: null, brokers: [pid] };
  const brokers = childrenOf(pid);
  if (brokers.length === brokerCount) return { supervisor: pid, brokers };
  throw new Error(`supervisor ${pid} has ${brokers.length} child processes, and not ${brokerCount}`);
}

export function pidsOf({ brokers, supervisor }: MachineProcesses): readonly number[] {
  return supervisor === null ? brokers : [supervisor, ...brokers];
}
