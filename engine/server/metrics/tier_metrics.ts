import type { Tier } from "../../cluster/tier/tier.ts";
import type { Turn } from "../../io/async/turn.ts";
import type { Allowance } from "./allowance.ts";
import type { Exposition } from "./exposition.ts";

export async function addTier(exposition: Exposition, tier: Tier, topics: Allowance, turn: Turn): Promise<void> {
  const figures = tier.figures();
  const lag = exposition.gauge(
    "millrace_remote_copy_lag_bytes",
    "Segments of led partitions that are due to be copied",
  );
  const delayed = exposition.gauge(
    "millrace_remote_copy_delayed_bytes",
    "Segments of led partitions that a copy lag delays",
  );
  const stored = exposition.gauge("millrace_remote_bytes", "Bytes of led partitions in remote storage");
  for (const [topic, { delayedBytes, lagBytes, remoteBytes }] of await turn.finish(tier.topicFigures())) {
    if (!topics.take()) continue;
    if (turn.isOver) await turn.next();
    lag.add(lagBytes, { topic });
    delayed.add(delayedBytes, { topic });
    stored.add(remoteBytes, { topic });
  }
  exposition.counter("millrace_remote_copied_bytes_total", "Bytes copied to remote storage").add(figures.copiedBytes);
  exposition.counter("millrace_remote_read_bytes_total", "Bytes read from remote storage").add(figures.downloadedBytes);
  const errors = exposition.counter("millrace_remote_errors_total", "Failures of tiered storage, after retries");
  errors.add(figures.copyErrors, { operation: "copy" });
  errors.add(figures.readErrors, { operation: "read" });
  exposition.gauge("millrace_remote_cache_bytes", "Bytes of remote chunks on the local disk").add(figures.cacheBytes);
}
