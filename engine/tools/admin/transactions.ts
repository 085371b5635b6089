import { didYouMean } from "../../core/base/spelling.ts";
import { printable } from "../../core/base/printable.ts";
import type { Client } from "../../cluster/client/client.ts";
import type { Cluster } from "../../cluster/client/cluster.ts";
import {
  TRANSACTION_KEY,
  coordinatorOf,
  refuseError,
  retryWhilePassing,
} from "../../cluster/client/coordinators.ts";
import { SystemClock } from "../../io/clock.ts";
import { errorName } from "../../core/model/error_code.ts";
import { UsageError } from "../../core/model/errors.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../core/wire/api/22_init_producer_id.ts";
import { writeTxnMarkersRequest, writeTxnMarkersResponse } from "../../core/wire/api/27_write_txn_markers.ts";
import {
  describeProducersRequest,
  describeProducersResponse,
} from "../../core/wire/api/61_describe_producers.ts";
import {
  describeTransactionsRequest,
  describeTransactionsResponse,
} from "../../core/wire/api/65_describe_transactions.ts";
import {
  listTransactionsRequest, listTransactionsResponse,
} from "../../core/wire/api/66_list_transactions.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import { allBrokers } from "../client/brokers.ts";
import type { Command, Flags, Terminal } from "../shell/command.ts";
import { CONNECTION_FLAGS, existingTopic, withCluster } from "../shell/connection_flags.ts";
import { tableText } from "../shell/table.ts";
import { allTopics } from "./topics/topic_names.ts";
import { tabbedTable } from "../shell/kafka_style.ts";

const MS_PER_MINUTE = 60_000;
const HANGING_MINUTES_DEFAULT = 15;
/** Only fences: the new producer id is not used. */
const FENCING_TIMEOUT_MS = 60_000;

/** `millrace transactions`: the subcommands and flags of kafka-transactions. */
export const transactionsCommand: Command = {
  name: "transactions",
  summary: "List and describe transactions; find and abort hanging ones.",
  positionals: "list | describe | describe-producers | find-hanging | abort | forceTerminateTransaction",
  flags: {
    ...CONNECTION_FLAGS,
    "transactional-id": {
      kind: "text",
      value: "ID",
      help: "describe, forceTerminateTransaction: transactional ID",
    },
    transactionalId: { kind: "text", value: "ID", help: "alias for --transactional-id" },
    "transactional-id-pattern": { kind: "text", value: "REGEX", help: "list: only matching IDs (RE2)" },
    "duration-filter": { kind: "text", value: "MS", help: "list: only those running longer than this" },
    topic: {
      kind: "text",
      short: "t",
      value: "NAME",
      help: "describe-producers, find-hanging, abort: topic",
    },
    partition: {
      kind: "text",
      short: "p",
      value: "N",
      help: "describe-producers, find-hanging, abort: partition",
    },
    "broker-id": {
      kind: "text",
      value: "ID",
      help: "describe-producers, find-hanging: broker to query",
    },
    "max-transaction-timeout": {
      kind: "text",
      value: "MINUTES",
      help: `find-hanging: age at which a transaction counts as hanging (default ${HANGING_MINUTES_DEFAULT})`,
    },
    "start-offset": { kind: "text", value: "N", help: "abort: start offset of the open transaction" },
    "producer-id": { kind: "text", value: "N", help: "abort: producer ID, instead of --start-offset" },
    "producer-epoch": { kind: "text", value: "N", help: "abort: producer epoch, with --producer-id" },
    "coordinator-epoch": { kind: "text", value: "N", help: "abort: coordinator epoch, with --producer-id" },
    json: { kind: "switch", help: "print JSON" },
  },
  notes: `
Examples:
  millrace transactions list
  millrace transactions describe --transactional-id payments-1
  millrace transactions find-hanging --topic events`,
  async run(flags, positionals, terminal) {
    const [name = "", ...rest] = positionals;
    const action = Object.hasOwn(ACTIONS, name) ? ACTIONS[name] : undefined;
    if (action === undefined || rest.length > 0) {
      const names = Object.keys(ACTIONS);
      const hint = action === undefined ? didYouMean(name, names) : "";
      throw new UsageError(`give one of ${names.join(", ")}: see \`millrace transactions --help\`${hint}`);
    }
    return withCluster(flags, (cluster) => action(cluster, flags, terminal));
  },
};

type Action = (cluster: Cluster, flags: Flags, terminal: Terminal) => Promise<number>;
const ACTIONS: Record<string, Action> = {
  list,
  describe,
  "describe-producers": describeProducers,
  "find-hanging": findHanging,
  abort,
  forceTerminateTransaction: forceTerminate,
};

function show(
  flags: Flags,
  terminal: Terminal,
  columns: readonly string[],
  rows: readonly object[],
): number {
  terminal.out(
    flags.switch("json")
      ? `${JSON.stringify(rows)}\n`
      : (flags.script === null ? tableText : tabbedTable)(
          columns,
          rows.map((row) => Object.values(row).map(String)),
        ),
  );
  return 0;
}

async function list(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const rows = [];
  for (const { id } of await allBrokers(cluster)) {
    const client = await cluster.broker(id);
    const answer = await retryWhilePassing(new SystemClock(), async () => {
      const page = await client.call(
        { request: listTransactionsRequest, response: listTransactionsResponse },
        {
          stateFilters: [],
          producerIdFilters: [],
          durationFilter: flags.number("duration-filter", 0) ?? -1,
          transactionalIdPattern: flags.text("transactional-id-pattern") ?? null,
        },
      );
      refuseError(page.errorCode, `broker ${id}`);
      return page;
    });
    for (const { producerId, transactionState, transactionalId } of answer.transactionStates) {
      rows.push({ transactionalId, coordinator: id, producerId, transactionState });
    }
  }
  return show(
    flags,
    terminal,
    ["TransactionalId", "Coordinator", "ProducerId", "TransactionState"],
    rows,
  );
}

const KAFKA_TITLES: Readonly<Record<string, string>> = {
  StartTimeMs: "CurrentTransactionStartTimeMs",
  DurationMs: "TransactionDurationMs",
};

async function describe(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const id = transactionalId(flags);
  const clock = new SystemClock();
  const client = await coordinatorOf(cluster, clock, TRANSACTION_KEY, id);
  const state = await retryWhilePassing(clock, async () => {
    const call = { request: describeTransactionsRequest, response: describeTransactionsResponse };
    const answer = await client.call(call, { transactionalIds: [id] });
    const result = answer.transactionStates[0]!;
    refuseError(result.errorCode, `transactional id ${id}`);
    return result;
  });
  const started = state.transactionStartTimeMs;
  const row = {
    producerId: state.producerId,
    producerEpoch: state.producerEpoch,
    transactionState: state.transactionState,
    transactionTimeoutMs: state.transactionTimeoutMs,
    startTimeMs: started < 0 ? "None" : started,
    durationMs: started < 0 ? "None" : clock.wallMs() - started,
    topicPartitions: state.topics
      .flatMap(({ partitions, topic }) => partitions.map((partition) => `${topic}-${partition}`))
      .join(","),
  };
  const columns = [
    "ProducerId",
    "ProducerEpoch",
    "TransactionState",
    "TransactionTimeoutMs",
    "StartTimeMs",
    "DurationMs",
    "TopicPartitions",
  ];
  if (flags.script === null) return show(flags, terminal, columns, [row]);
  const brokers = await allBrokers(cluster);
  const coordinatorId = brokers.find(({ host, port }) => host === client.host && port === client.port)?.id ?? -1;
  const titles = columns.map((title) => KAFKA_TITLES[title] ?? title);
  const kafkaRow = { coordinatorId, transactionalId: id, ...row };
  return show(flags, terminal, ["CoordinatorId", "TransactionalId", ...titles], [kafkaRow]);
}

type ActiveProducer = ValueOf<
  typeof describeProducersResponse
>["topics"][number]["partitions"][number]["activeProducers"][number];

interface PartitionRef {
  readonly topic: string;
  readonly partition: number;
}

async function activeProducers(
  client: Client,
  { partition, topic }: PartitionRef,
): Promise<readonly ActiveProducer[]> {
  const answer = await client.call(
    { request: describeProducersRequest, response: describeProducersResponse },
    { topics: [{ name: topic, partitionIndexes: [partition] }] },
  );
  const result = answer.topics[0]!.partitions[0]!;
  refuseError(result.errorCode, `${topic} ${partition}`, result.errorMessage);
  return result.activeProducers;
}

async function leaderOf(cluster: Cluster, place: PartitionRef): Promise<Client> {
  const { leaders } = await existingTopic(cluster, place.topic);
  const leader = leaders[place.partition];
  if (leader === undefined) {
    throw new UsageError(`--partition ${place.partition}: ${place.topic} has ${leaders.length}, from 0`);
  }
  return cluster.broker(leader);
}

function partitionOf(flags: Flags): PartitionRef {
  const partition = flags.number("partition");
  if (partition === undefined)
    throw new UsageError("--partition is missing: give the partition's number");
  return { topic: flags.required("topic", "name the topic"), partition };
}

async function describeProducers(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const place = partitionOf(flags);
  const broker = flags.number("broker-id");
  if (broker !== undefined) await allBrokers(cluster);
  const client = broker === undefined ? await leaderOf(cluster, place) : await cluster.broker(broker);
  const rows = (await activeProducers(client, place)).map((producer) => ({
    producerId: producer.producerId,
    producerEpoch: producer.producerEpoch,
    latestCoordinatorEpoch: producer.coordinatorEpoch,
    lastSequence: producer.lastSequence,
    lastTimestamp: producer.lastTimestamp,
    currentTransactionStartOffset:
      producer.currentTxnStartOffset < 0 ? "None" : producer.currentTxnStartOffset,
  }));
  const columns = [
    "ProducerId",
    "ProducerEpoch",
    "LatestCoordinatorEpoch",
    "LastSequence",
    "LastTimestamp",
    "CurrentTransactionStartOffset",
  ];
  return show(flags, terminal, columns, rows);
}

/** Open for longer than any transaction may be: nobody is going to end them. */
async function findHanging(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const minutes = flags.number("max-transaction-timeout", 1) ?? HANGING_MINUTES_DEFAULT;
  const clock = new SystemClock();
  const before = clock.wallMs() - minutes * MS_PER_MINUTE;
  const topic = flags.text("topic");
  const broker = flags.number("broker-id");
  const partition = flags.number("partition");
  if (topic === undefined && broker === undefined) throw new UsageError("give --topic or --broker-id");
  const rows = [];
  for (const { leaders, name } of await allTopics(cluster)) {
    if (topic !== undefined && name !== topic) continue;
    for (const [index, leader] of leaders.entries()) {
      const isWanted = (partition ?? index) === index && (broker ?? leader) === leader;
      if (!isWanted) continue;
      for (const producer of await activeProducers(await cluster.broker(leader), {
        topic: name,
        partition: index,
      })) {
        if (producer.currentTxnStartOffset < 0 || producer.lastTimestamp > before) continue;
        rows.push({
          topic: name,
          partition: index,
          producerId: producer.producerId,
          producerEpoch: producer.producerEpoch,
          coordinatorEpoch: producer.coordinatorEpoch,
          startOffset: producer.currentTxnStartOffset,
          lastTimestamp: producer.lastTimestamp,
          durationMinutes: Math.floor((clock.wallMs() - producer.lastTimestamp) / MS_PER_MINUTE),
        });
      }
    }
  }
  const columns = [
    "Topic",
    "Partition",
    "ProducerId",
    "ProducerEpoch",
    "CoordinatorEpoch",
    "StartOffset",
    "LastTimestamp",
    "Duration(min)",
  ];
  return show(flags, terminal, columns, rows);
}

/** Writes an abort marker into one partition, past the coordinator. */
async function abort(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const place = partitionOf(flags);
  const client = await leaderOf(cluster, place);
  const { coordinatorEpoch, producerEpoch, producerId } = await transactionToAbort(client, place, flags);
  const answer = await client.call(
    { request: writeTxnMarkersRequest, response: writeTxnMarkersResponse },
    {
      markers: [
        {
          producerId,
          producerEpoch,
          transactionResult: false,
          topics: [{ name: place.topic, partitionIndexes: [place.partition] }],
          coordinatorEpoch: Math.max(coordinatorEpoch, 0),
        },
      ],
    },
  );
  const code = answer.markers[0]!.topics[0]!.partitions[0]!.errorCode;
  refuseError(code, `${place.topic} ${place.partition}`, `the abort was refused: ${errorName(code)}`);
  if (flags.script !== null) return 0;
  terminal.out(
    `Aborted the transaction of producer ${producerId} in ${place.topic}-${place.partition}.\n`,
  );
  return 0;
}

interface OpenTransaction {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly coordinatorEpoch: number;
}

async function transactionToAbort(
  client: Client,
  place: PartitionRef,
  flags: Flags,
): Promise<OpenTransaction> {
  const startOffset = flags.number("start-offset");
  if (startOffset !== undefined) {
    const found = (await activeProducers(client, place)).find(
      (producer) => producer.currentTxnStartOffset === startOffset,
    );
    if (found !== undefined) return found;
    throw new UsageError(
      `no open transaction of ${place.topic} ${place.partition} begins at ${startOffset}`,
    );
  }
  const producerId = flags.number("producer-id");
  const producerEpoch = flags.number("producer-epoch");
  if (producerId === undefined || producerEpoch === undefined) {
    throw new UsageError(
      "give --start-offset, or --producer-id, --producer-epoch and --coordinator-epoch",
    );
  }
  return { producerId, producerEpoch, coordinatorEpoch: flags.number("coordinator-epoch", -1) ?? -1 };
}

/** A new producer with the same transactional id fences the old one, whose transaction is aborted. */
async function forceTerminate(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const id = transactionalId(flags);
  const clock = new SystemClock();
  const client = await coordinatorOf(cluster, clock, TRANSACTION_KEY, id);
  await retryWhilePassing(clock, async () => {
    const answer = await client.call(
      { request: initProducerIdRequest, response: initProducerIdResponse },
      {
        transactionalId: id,
        transactionTimeoutMs: FENCING_TIMEOUT_MS,
      },
    );
    refuseError(answer.errorCode, `transactional id ${id}`);
  });
  if (flags.script !== null) return 0;
  const name = printable(id);
  terminal.out(`Fenced every producer of transactional id ${name}; an open transaction is aborted.\n`);
  return 0;
}

function transactionalId(flags: Flags): string {
  return flags.text("transactionalId") ?? flags.required("transactional-id", "give the transactional id");
}
