import { KafkaError } from "../../core/model/errors.ts";
import { jobsTopicOf, stateTopicOf } from "../../core/model/queue_names.ts";
import { Turn } from "../../io/async/turn.ts";
import { within } from "../../io/async/wait.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { Broker } from "../kafka/broker.ts";
import { JobCounter } from "../kafka/job_counter.ts";
import type { Counted, JobCount } from "../kafka/job_counter.ts";
import type { Allowance } from "./allowance.ts";
import type { Exposition, Labels } from "./exposition.ts";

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
  readonly isOfState: boolean;
  /** Empty while they are not known. */
  figures: Figures;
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

  async addTo(exposition: Exposition, queues: readonly string[], allowed: Allowance, turn: Turn): Promise<void> {
    const counts = (await turn.map(queues, (queue) => this.#countsOf(queue))).flat().filter(() => allowed.take());
    this.#pass ??= new Turn(this.#broker.clock).each(counts, this.#renew).finally(() => (this.#pass = null));
    await within(this.#broker.clock, SCRAPE_WAIT_MS, this.#pass);
    for (const [state, help] of Object.entries(HELP)) {
      const gauge = exposition.gauge(`millrace_queue_${state}_jobs`, help);
      await turn.each(counts, ({ figures, labels }) => {
        const figure = figures[state as keyof Figures];
        if (figure !== undefined) gauge.add(figure, labels);
      });
    }
  }

  #countsOf(queue: string): Count[] {
    const { store } = this.#broker;
    const jobs = store.image.topic(jobsTopicOf(queue));
    const state = store.image.topic(stateTopicOf(queue));
    if (jobs === undefined || state === undefined) return [];
    const led = (topic: string, index: number): Count[] => {
      const partition = store.partitions.openedAt(topic, index);
      if (partition?.isLed !== true || partition.leadership?.hasReachedEpoch === false) return [];
      const { leaderEpoch } = partition;
      if (this.#counts.get(partition)?.leaderEpoch !== leaderEpoch) {
        const isOfState = topic === state.name;
        const labels: Labels = isOfState ? { queue } : { queue, partition: index };
        this.#counts.set(partition, { partition, leaderEpoch, labels, isOfState, figures: {}, restsUntilMs: 0 });
      }
      return [this.#counts.get(partition)!];
    };
    return [...jobs.partitions.flatMap((_, index) => led(jobs.name, index)), ...led(state.name, 0)];
  }

  readonly #renew = async (count: Count): Promise<void> => {
    const { clock, isStopping, logger } = this.#broker;
    const { isLed, topic } = count.partition;
    const startMs = clock.monotonicMs();
    if (isStopping || !isLed || startMs < count.restsUntilMs) return;
    try {
      count.figures = await this.#figuresOf(count);
    } catch (error) {
      count.figures = {};
      // A KafkaError is a change of leader, a deletion or a shutdown.
      const level = error instanceof KafkaError ? "debug" : "warn";
      logger[level]("the jobs of a queue were not counted", { topic, reason: (error as Error).message });
    }
    const endMs = clock.monotonicMs();
    count.restsUntilMs = endMs + Math.min(REST_FACTOR * (endMs - startMs), REST_MS_MAX);
  };

  async #figuresOf({ isOfState, partition }: Count): Promise<Figures> {
    const count = (counted: Counted): Promise<JobCount> => JobCounter.of(partition, counted).count(this.#broker);
    if (isOfState) return { delayed: (await count("delayed")).count, dead: (await count("dead")).count };
    const { count: waiting, runningCount: running } = await count("waiting");
    return { waiting, running };
  }
}
