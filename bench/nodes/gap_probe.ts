/** Measures how long a client stalls during a cluster event. See gap_probe.c. */
import { join } from "node:path";
import { Program } from "../../test/support/programs/process.ts";
import { buildOnLibrdkafka } from "../load/rdkafka_build.ts";
import type { Trio } from "./trio.ts";

const REPORT_MS_MAX = 60_000;
const BEFORE_MS = 500;

/** By default librdkafka waits 30 s for a frozen broker, even if leadership has moved. */
export const IMPATIENT: readonly string[] = [
  "linger.ms=0",
  "retry.backoff.ms=20",
  "retry.backoff.max.ms=100",
  "reconnect.backoff.ms=20",
  "reconnect.backoff.max.ms=100",
  "request.timeout.ms=1000",
  "socket.timeout.ms=1000",
  "socket.connection.setup.timeout.ms=1000",
  "topic.metadata.refresh.interval.ms=1000",
];

/** Returns the longest stall in seconds until all partitions recover from `event`. Rejects if a record failed. */
export async function longestGap(
  trio: Trio,
  topic: string,
  event: () => Promise<void> | void,
  settings: readonly string[] = [],
): Promise<number> {
  const probe = Program.start([
    await buildOnLibrdkafka(join(import.meta.dir, "gap_probe.c")),
    trio.nodes.map(({ port }) => `127.0.0.1:${port}`).join(),
    topic,
    ...settings,
  ]);
  const report = async (number: number) => {
    probe.signal("SIGUSR1");
    const [, ms, failed] = await probe.waitFor(new RegExp(`^report ${number}: (\\d+) (\\d+)\n`, "m"), REPORT_MS_MAX);
    if (failed !== "0") throw new Error(`${failed} records failed`);
    return Number(ms) / 1_000;
  };
  try {
    await probe.waitFor(/^ready/m, REPORT_MS_MAX);
    // The random delay decouples the event from the phase of the client's timers.
    await Bun.sleep(BEFORE_MS * 2 * Math.random());
    await report(1);
    await event();
    return await report(2);
  } finally {
    await probe.kill();
  }
}
