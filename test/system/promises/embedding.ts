/**
 * A program that uses `openLog` and `startBroker`: each option, method and field.
 *
 *   bun test/system/promises/embedding.ts DIR
 */
import {
  AppendAborted,
  DataDirectoryError,
  DiskFault,
  EmbeddedLog,
  KafkaError,
  openLog,
  startBroker,
  UsageError,
} from "millrace";
import type {
  AppendOptions,
  BrokerAddress,
  CodecName,
  DirectoryOptions,
  EmbeddedBroker,
  EmbeddedHeader,
  EmbeddedRecord,
  FlushMode,
  LogFields,
  Logger,
  OpenLogOptions,
  ReadOptions,
  RecordHeader,
  StartBrokerOptions,
  StoredBatch,
  StoredRecord,
} from "millrace";

function check(isSo: boolean, what: string): asserts isSo {
  if (!isSo) throw new Error(`not so any more: ${what}`);
}

async function rejection(promise: Promise<unknown>): Promise<unknown> {
  return promise.then(
    () => null,
    (error: unknown) => error,
  );
}

async function all<Item>(items: AsyncGenerator<Item, void, undefined>): Promise<Item[]> {
  const found: Item[] = [];
  for await (const item of items) found.push(item);
  return found;
}

const text = (bytes: Uint8Array | null): string | null => (bytes === null ? null : new TextDecoder().decode(bytes));

const lines: string[] = [];
const note = (message: string, fields?: LogFields): void => {
  lines.push(`${message} ${JSON.stringify(fields ?? {})}`);
};
const logger: Logger = { debug: note, info: note, warn: note, error: note };
const flush: FlushMode = "commit";
const dir = process.argv[2];
check(dir !== undefined, "the first argument is a folder");
const properties = { "num.partitions": 2, "auto.create.topics.enable": false, "log.dirs": dir };
const directory: DirectoryOptions = { dir, flush, logger, properties };

async function write(log: EmbeddedLog): Promise<void> {
  check(log instanceof EmbeddedLog, "a log is an EmbeddedLog");
  check(log.topic === "events" && log.partition === 1, "topic and partition");
  const headers: readonly EmbeddedHeader[] = [
    { key: "a", value: "b" },
    { key: "bytes", value: new Uint8Array([65]) },
    { key: "none", value: null },
  ];
  const record: EmbeddedRecord = { key: "key", value: "value", headers, timestamp: 1_000 };
  const first: number = await log.append(record);
  check(first === 0, "the first offset is 0");
  const codecs: readonly CodecName[] = ["none", "gzip", "snappy", "lz4", "zstd"];
  for (const compression of codecs) {
    const options: AppendOptions = { compression, signal: new AbortController().signal };
    const deletion = { key: new Uint8Array([66]), value: null, timestamp: 3_000 };
    await log.append([{ value: compression, timestamp: 2_000 }, deletion], options);
  }
  await log.flush();
  const next: number = log.logEndOffset;
  check(log.logStartOffset === 0 && log.highWatermark === 11 && next === 11, "start, high watermark and end");

  const aborted = await rejection(log.append(record, { signal: AbortSignal.abort("why") }));
  check(aborted instanceof AppendAborted && aborted instanceof Error, "an aborted append rejects with AppendAborted");
  check(aborted.code === "ABORTED" && aborted.name === "AbortError" && aborted.baseOffset === null, "its fields");
}

async function read(log: EmbeddedLog): Promise<void> {
  const options: ReadOptions = {
    from: 0,
    maxBytes: 100,
    onOutOfRange: "error",
    isolation: "committed",
    signal: new AbortController().signal,
  };
  const records: StoredRecord[] = await all(log.read(options));
  check(records.length === 11, "read gives every record");
  const { headers, key, offset, timestamp, value } = records[0]!;
  check(
    offset === 0 && timestamp === 1_000 && text(key) === "key" && text(value) === "value",
    "the fields of a record",
  );
  check(new AppendAborted(offset, "why").baseOffset === offset, "an error with the offset of what was written");
  const header: RecordHeader = headers[0]!;
  check(header.key === "a" && text(header.value) === "b" && headers[2]!.value === null, "its headers");
  check((await all(log.read())).length === 11, "read without options");
  check(
    (await all(log.read({ from: 99, onOutOfRange: "earliest", isolation: "uncommitted" }))).length === 11,
    "earliest",
  );
  const outside = await rejection(all(log.read({ from: 99 })));
  check(outside instanceof KafkaError && outside.code === "OFFSET_OUT_OF_RANGE", "an offset that is not there");
  check(outside.errorCode === 1, "its number");

  const batches: StoredBatch[] = await all(log.readBatches({ from: 1 }));
  const { baseOffset, bytes, lastOffset } = batches[0]!;
  check(batches.length === 5 && baseOffset === 1 && lastOffset === 2 && bytes.length > 61, "batches");
  const again: number = await log.appendBatch(bytes.slice());
  await log.appendBatch([bytes.slice(0, 61), bytes.slice(61)], new AbortController().signal);
  check(again === 11 && log.logEndOffset === 15, "appendBatch, whole and in pieces");

  const leaving = new AbortController();
  for await (const followed of log.follow({ from: 14, signal: leaving.signal })) {
    check(followed.offset === 14, "follow begins where it is told");
    leaving.abort();
  }
  const leavingBatches = new AbortController();
  for await (const followed of log.followBatches({ from: 13, signal: leavingBatches.signal })) {
    check(followed.baseOffset === 13, "followBatches begins where it is told");
    leavingBatches.abort();
  }
  const found: number | null = await log.offsetForTimestamp(1_500);
  check(found === 1 && (await log.offsetForTimestamp(9_000)) === null, "offsetForTimestamp");
}

async function serve(): Promise<void> {
  const options: StartBrokerOptions = { ...directory, host: "127.0.0.1", port: 0 };
  await using broker: EmbeddedBroker = await startBroker(options);
  const address: BrokerAddress = broker.addresses[0]!;
  check(broker.port > 0 && address.port === broker.port && address.host === broker.host, "host and port of a broker");
  check(address.listener === "PLAINTEXT" && broker.clusterId.length === 22, "listener and cluster");
  await broker.close();
}

async function fail(): Promise<void> {
  const usage = await rejection(openLog({ dir: dir!, topic: "events", partition: -1 }));
  check(usage instanceof UsageError && usage.code === "USAGE" && usage.name === "UsageError", "UsageError");
  const unknown = await rejection(openLog({ dir: dir!, topic: "events", partition: 9 }));
  check(unknown instanceof KafkaError && unknown.code === "UNKNOWN_TOPIC_OR_PARTITION", "an unknown partition");
  const foreign = await rejection(openLog({ dir: `${dir}/events-1`, topic: "events" }));
  check(foreign instanceof DataDirectoryError && foreign.name === "DataDirectoryError", "DataDirectoryError");
  check(foreign.code === "FOREIGN", "its code");

  // Programs make errors of their own in tests.
  const cause = new Error("cause");
  const fault = new DiskFault("write", "/srv/log", "EIO", cause);
  check(fault instanceof KafkaError && fault.code === "KAFKA_STORAGE_ERROR" && fault.errorCode === 56, "DiskFault");
  check(fault.stage === "write" && fault.path === "/srv/log" && fault.systemCode === "EIO", "its fields");
  check(
    new KafkaError(3, "message", cause).cause === cause && new UsageError("message").message === "message",
    "errors",
  );
  check(new DataDirectoryError("LOCKED", "message", cause).code === "LOCKED", "LOCKED");
}

const config = { "retention.ms": -1, preallocate: true };
const options: OpenLogOptions = { ...directory, topic: "events", partition: 1, partitions: 2, config };
{
  await using log = await openLog(options);
  await write(log);
  await read(log);
  await log.close();
}
{
  await using log = await openLog({ dir, topic: "events", partition: 1, readOnly: true });
  check((await all(log.read())).length === 15, "a log that is open to be read");
}
await serve();
await fail();
console.log("all as it was");
