/** The jobs that an earlier version has stored are worked off. `golden_queue.ts` makes the database. */
import { describe, expect, test } from "bun:test";
import { openOn } from "../../../engine/embed/database/database.ts";
import { checkDatabase } from "../../../engine/embed/index.ts";
import { systemMachine } from "../../../engine/embed/machine.ts";
import { MovedClock } from "../../../engine/embed/testing/moved_clock.ts";
import { untilCounts } from "../../support/connection/queue_contract.ts";
import { until } from "../../support/programs/until.ts";
import { releasesSince, unpacked } from "./unpacked.ts";

const HOUR = 3_600_000;
const TIMEOUT_MS = 300_000;

describe.each(["ce08cac2", ...releasesSince(7)])("a queue of %s", (release) => {
  const golden = unpacked<{ writtenMs: number }>(release, "queue");

  test(
    "runs each unfinished job once and at its time, and knows its IDs",
    async () => {
      expect(await checkDatabase(golden.dir)).toEqual([]);
      const clock = new MovedClock(golden.found.writtenMs);
      await using database = await openOn(golden.dir, {}, { ...systemMachine(undefined), clock });
      const queue = await database.queue<string>("q");
      const results = await database.topic("results");
      expect(await Array.fromAsync(queue.dead())).toMatchObject([
        { id: "1 attempts/é", value: "dead", headers: { of: "dead" }, attempts: 1, error: "it has failed" },
      ]);
      expect(await Array.fromAsync(queue.repeating())).toMatchObject([
        { name: "often", every: 3 * HOUR },
        { name: "yearly", cron: "0 9 1 7 *", timezone: "Europe/Berlin" },
      ]);
      expect(await queue.stopRepeating("yearly")).toBe(true);
      await queue.addMany(["name", "later", "1 attempts/é"].map((id) => ({ id, value: "repeated" })));
      expect(await queue.counts()).toEqual({ waiting: 3, delayed: 3, running: 0, dead: 1 });

      const runs: unknown[] = [];
      await queue.work(({ atomic, attempt, headers, id, value }) => {
        runs.push([value, headers.of, id.replace(/^0-\d+$|@\d+$/, "*"), attempt]);
        return atomic().append(results, { value }).commit();
      });
      await queue.retryDead({ all: true });
      for (const [hours, delayed] of [3, 2, 1, 1].entries()) {
        if (hours > 0) await clock.advance(HOUR, () => false);
        await until("the due jobs have run", () => runs.length >= 3 + hours);
        await untilCounts(queue, { delayed });
      }
      expect(runs).toEqual([
        ["waiting", "waiting", "*", 1],
        ["named", "named", "name", 1],
        ["dead", "dead", "1 attempts/é", 1],
        ["retried", "retried", "2 attempts/é", 2],
        ["delayed", "delayed", "later", 1],
        ["every", "every", "often*", 1],
      ]);
      const committed = await Array.fromAsync(results.read(), ({ value }) => value);
      expect(committed).toEqual(["settled", "waiting", "named", "dead", "retried", "delayed", "every"]);
    },
    TIMEOUT_MS,
  );
});
