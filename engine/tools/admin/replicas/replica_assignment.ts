import { UsageError } from "../../../core/model/errors.ts";
import type { Flags } from "../../shell/command.ts";
import { repeated } from "../../shell/json_file.ts";

const FLAG = "replica-assignment";

/** Parses `1:2,2:3` into the brokers of each partition. Returns null if the flag is absent. */
export function parseReplicaAssignment(flags: Flags): number[][] | null {
  const text = flags.text(FLAG);
  if (text === undefined) return null;
  const refuse = (why: string) => new UsageError(`--${FLAG} ${text}: ${why}`);
  const assignment = text.split(",").map((item, partition) => {
    if (!/^\s*\d+\s*(:\s*\d+\s*)*$/.test(item)) throw refuse("write those of two partitions as 1:2,2:3");
    const brokers = item.split(":").map(Number);
    const [twice] = repeated(brokers);
    if (twice !== undefined) throw refuse(`partition ${partition} names broker ${twice} twice`);
    return brokers;
  });
  const odd = assignment.findIndex(({ length }) => length !== assignment[0]!.length);
  if (odd >= 0) throw refuse(`partition ${odd} has another number of replicas than the first one`);
  return assignment;
}
