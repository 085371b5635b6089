import { STATE_KINDS } from "../../io/state_memory.ts";
import type { StateMemory } from "../../io/state_memory.ts";
import type { Exposition } from "./exposition.ts";

export function addStateMemory(exposition: Exposition, memory: StateMemory): void {
  const used = exposition.gauge("millrace_state_bytes", "Estimated memory of what clients have created");
  const limit = exposition.gauge("millrace_state_limit_bytes", "Its share of state.memory.bytes");
  const refused = exposition.counter("millrace_state_refusals_total", "Additions that were refused at that limit");
  for (const kind of STATE_KINDS) {
    const { limitBytes, refusals, usedBytes } = memory.figuresOf(kind);
    used.add(usedBytes, { kind });
    limit.add(limitBytes, { kind });
    refused.add(refusals, { kind });
  }
  const dropped = exposition.counter("millrace_state_dropped_total", "Entries that have expired or were evicted");
  for (const [kind, count] of Object.entries(memory.dropped)) dropped.add(count, { kind });
}
