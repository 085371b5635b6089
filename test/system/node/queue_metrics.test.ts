/** In a cluster, each series of a queue comes from one broker, and moves with the leader. */
import { afterAll, expect, test } from "bun:test";
import { connect } from "../../../engine/embed/index.ts";
import { range, untilCounts } from "../../support/connection/queue_contract.ts";
import { TIMEOUT_MS } from "../../support/node/machines.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";
import { freePorts } from "../../support/programs/process.ts";
import { scrape } from "../../support/scrape.ts";

const nodes = new Nodes(["controller", "broker", "broker", "broker"], {
  "default.replication.factor": "3",
  "broker.session.timeout.ms": "15000",
});
const ports = freePorts(4);
afterAll(() => nodes.remove());

/** Resolves to the brokers that have a series. */
async function untilReported(ids: readonly number[], wanted: readonly string[]): Promise<number[]> {
  const seriesOf = async (id: number): Promise<string[]> =>
    Array.from(await scrape(ports[id - 1]!), (series) => series.join(" ")).filter((line) =>
      line.startsWith("millrace_queue_"),
    );
  const pages = await eventually(
    () => Promise.all(ids.map(seriesOf)),
    (all) => Bun.deepEquals(all.flat().sort(), wanted.toSorted()),
  );
  return ids.filter((_, at) => pages[at]!.length > 0);
}

test(
  "only leaders export a queue's gauges",
  async () => {
    await Promise.all(ports.map((port, at) => nodes.node(at + 1).start(["--metrics-port", String(port)])));
    {
      await using db = await connect(`kafka://127.0.0.1:${nodes.node(2).port}`);
      const queue = await db.queue("q", { partitions: 3 });
      await queue.add("fails");
      const worker = await queue.work(() => Promise.reject(new Error("no")), { attempts: 1 });
      await untilCounts(queue, { dead: 1 });
      await worker.close();
      await queue.addMany(range(8).map((value) => ({ value, delay: value < 6 ? 0 : 3_600_000 })));
    }
    const wanted = [
      'millrace_queue_delayed_jobs{queue="q"} 2',
      'millrace_queue_dead_jobs{queue="q"} 1',
      ...range(3).flatMap((partition) => [
        `millrace_queue_waiting_jobs{partition="${partition}",queue="q"} 2`,
        `millrace_queue_running_jobs{partition="${partition}",queue="q"} 0`,
      ]),
    ];
    const brokers = [2, 3, 4];
    expect(await untilReported(brokers, wanted)).toEqual(brokers);
    const pages = await Promise.all(brokers.map((id) => scrape(ports[id - 1]!)));
    const stateLeader = brokers.find((_, at) => pages[at]!.has('millrace_queue_dead_jobs{queue="q"}'))!;
    await nodes.node(stateLeader).stop();
    await untilReported(
      brokers.filter((id) => id !== stateLeader),
      wanted,
    );
  },
  TIMEOUT_MS,
);
