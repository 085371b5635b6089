/** What a workload of the OpenMessaging benchmark says of topics, records and clients. */
export interface Workload {
  readonly topics: number;
  /** Of each topic. */
  readonly partitions: number;
  readonly recordBytes: number;
  /** Records a second over all producers; 0: as fast as it goes. */
  readonly rate: number;
  /** Of each topic, with a connection each. */
  readonly producers: number;
  /** How often each record is read: consumers that share a subscription read it once between them. */
  readonly subscriptions: number;
}

function workload(
  [topics, partitions, recordBytes]: readonly [number, number, number],
  rate: number,
  [producers, subscriptions]: readonly [number, number] = [1, 1],
): Workload {
  return { topics, partitions, recordBytes, rate, producers, subscriptions };
}

/** By their names there; the figures are those of their files. */
export const WORKLOADS: Readonly<Record<string, Workload>> = {
  "1-topic-1-partition-100b": workload([1, 1, 100], 50_000),
  "1-topic-1-partition-1kb": workload([1, 1, 1024], 50_000),
  "1-topic-3-partition-100b-3producers": workload([1, 3, 100], 0, [3, 1]),
  "1-topic-16-partition-100b": workload([1, 16, 100], 50_000),
  "1-topic-16-partitions-1kb": workload([1, 16, 1024], 50_000),
  "1-topic-100-partitions-1kb": workload([1, 100, 1024], 50_000),
  "1-topic-100-partitions-1kb-4p-4c-200k": workload([1, 100, 1024], 200_000, [4, 1]),
  "100-topics-1-partitions-1kb": workload([100, 1, 1024], 150_000, [1, 3]),
  "100k-10-topics-3-partitions-1k": workload([10, 3, 1024], 100_000),
  "1m-10-topics-3-partitions-100b": workload([10, 3, 100], 1_000_000),
};
