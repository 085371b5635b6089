import { KafkaError } from "../../core/model/errors.ts";
import { DEAD_PREFIX, DUE_PREFIX, jobsTopicOf, stateTopicOf } from "../../core/model/queue_names.ts";
import { Turn } from "../../io/async/turn.ts";
import { within } from "../../io/async/wait.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import { queueProgress } from "../coordinators/share/queue_progress.ts";
import { isRefusal } from "../coordinators/share/share_coordinator.ts";
import type { Broker } from "../kafka/broker.ts";
import type { Allowance } from "./allowance.ts";
import type { Exposition, Labels } from "./exposition.ts";
import { RecordTally } from "./record_tally.ts";

/** Small queues are counted within this, so that a scrape has their present figures. */
const SCRAPE_WAIT_MS = 50;
/** A partition is not counted again for this many times as long as its last count took. */
const REST_FACTOR = 50;
const REST_MS_MAX = 60_000;

const HELP = {
  waiting: "Jobs that no worker holds",
  running: "Jobs that a worker holds",
  delayed: "Jobs that wait for their time or for a retry",
  dead: "Jobs that have failed for good",
};

type Figures = Partial<Record<keyof typeof HELP, number>>;

/** Of one partition in one leader epoch. */
interface Count {
  readonly partition: Partition;
  readonly leaderEpoch: number;
  readonly labels: Labels;
  /** Null for the state topic. */
  readonly records: RecordTally | null;
  /** Empty while they are not known. */
  figures: Figures;
  /** The last stable offset before the figures were counted. */
  countedAt: number;
  restsUntilMs: number;
}

/** The gauges of job queues. A scrape starts a pass over the led partitions, which may outlast it. */
export class QueueMetrics {
  readonly #broker: Broker;
  readonly #counts = new WeakMap<Partition, Count>();
  #pass: Promise<void> | null = null;

  constructor(broker: Broker) {
    this.#broker = broker;
  }

  async addTo(page: Exposition, queues: readonly string[], allowed: Allowance, turn: Turn): Promise<void> {
    const counts = (await turn.map(queues, (queue) => this.#countsOf(queue))).flat().filter(() => allowed.take());
    this.#pass ??= new Turn(this.#broker.clock).each(counts, this.#renew).finally(() => (this.#pass = null));
    await within(this.#broker.clock, SCRAPE_WAIT_MS, this.#pass);
    for (const [state, help] of Object.entries(HELP)) {
      const gauge = page.gauge(`millrace_queue_${state}_jobs`, help);
      await turn.each(counts, ({ figures, labels }) => {
        const figure = figures[state as keyof Figures];
        if (figure !== undefined) gauge.add(figure, labels);
      });
    }
  }

  #countsOf(queue: string): Count[] {
    const { codecs, store } = this.#broker;
    const [jobs, state] = [store.image.topic(jobsTopicOf(queue)), store.image.topic(stateTopicOf(queue))];
    if (jobs === undefined || state === undefined) return [];
    const led = (topic: string, index: number): Count[] => {
      const partition = store.partitions.openedAt(topic, index);
      if (partition?.isLed !== true || partition.leadership?.hasReachedEpoch === false) return [];
      const { leaderEpoch } = partition;
      if (this.#counts.get(partition)?.leaderEpoch !== leaderEpoch) {
        const records = topic === jobs.name ? new RecordTally(partition, codecs) : null;
        const labels: Labels = records === null ? { queue } : { queue, partition: index };
        const unknown = { figures: {}, countedAt: -1, restsUntilMs: 0 };
        this.#counts.set(partition, { partition, leaderEpoch, labels, records, ...unknown });
      }
      return [this.#counts.get(partition)!];
    };
    return [...jobs.partitions.flatMap((_, index) => led(jobs.name, index)), ...led(state.name, 0)];
  }

  readonly #renew = async (count: Count): Promise<void> => {
    const { clock, isStopping, logger } = this.#broker;
    const { lastStableOffset, isLed, topic } = count.partition;
    const startMs = clock.monotonicMs();
    if (isStopping || !isLed || startMs < count.restsUntilMs) return;
    if (count.records === null && count.countedAt === lastStableOffset) return;
    try {
      count.figures = await this.#figuresOf(count);
      count.countedAt = lastStableOffset;
    } catch (error) {
      count.figures = {};
      // A KafkaError is a change of leader, a deletion or a shutdown.
      const level = error instanceof KafkaError ? "debug" : "warn";
      logger[level]("the jobs of a queue were not counted", { topic, reason: (error as Error).message });
    }
    const endMs = clock.monotonicMs();
    count.restsUntilMs = endMs + Math.min(REST_FACTOR * (endMs - startMs), REST_MS_MAX);
  };

  async #figuresOf({ partition, records }: Count): Promise<Figures> {
    const broker = this.#broker;
    if (records === null) {
      const [delayed, dead] = await broker.database.countKeys(partition, [DUE_PREFIX, DEAD_PREFIX]);
      return { delayed: delayed!, dead: dead! };
    }
    const progress = await queueProgress(broker.shares, partition);
    if (isRefusal(progress)) return {};
    const waiting = await records.count(progress.available, new Turn(broker.clock));
    return { waiting, running: progress.acquiredCount };
  }
}
