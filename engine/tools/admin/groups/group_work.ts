import type { Cluster } from "../../../cluster/client/cluster.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Flags, Terminal } from "../../shell/command.ts";

/** What each action of `millrace groups` works with. */
export interface GroupWork {
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly flags: Flags;
  readonly terminal: Terminal;
}
