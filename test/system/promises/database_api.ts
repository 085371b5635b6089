/**
 * A program that uses the core of the `openDatabase` API: each method, option and field.
 *
 *   bun test/system/promises/database_api.ts DIR
 */
import { deepStrictEqual as same, ok, rejects } from "node:assert";
import { ConflictError, openDatabase, startBroker, UsageError } from "millrace";
import type {
  AtomicWrite,
  Database,
  DatabaseBackup,
  DatabaseBackupOptions,
  DatabaseOptions,
  FollowOptions,
  Logger,
  NewRecord,
  RecordAddress,
  Topic,
  TopicAppendOptions,
  TopicOptions,
  TopicPosition,
  TopicReadOptions,
  TopicRecord,
  ValueCodec,
} from "millrace";

const TIME = 1_700_000_000_000;

function valuesOf<Value>(records: AsyncGenerator<TopicRecord<Value>, void, undefined>): Promise<Value[]> {
  return Array.fromAsync(records, ({ value }) => value);
}

async function useFormats(database: Database): Promise<void> {
  const codec: ValueCodec<number> = { encode: (value) => Uint8Array.of(value), decode: (bytes) => bytes[0]! };
  const coded: Topic<number> = await database.topic("formats", { values: codec });
  const text: Topic<string> = await database.topic("formats", { values: "text" });
  const bytes: Topic<Uint8Array> = await database.topic("formats", { values: "bytes" });
  const json: Topic<unknown> = await database.topic("formats", { values: "json" });
  await coded.append({ value: 49 });
  await text.append({ value: "2", key: null });
  await bytes.append({ value: Uint8Array.of(51) });
  await json.append({ value: 4 });
  same(await valuesOf(coded.read()), [49, 50, 51, 52]);
  same(await valuesOf(text.read()), ["1", "2", "3", "4"]);
  same(
    (await valuesOf(bytes.read())).flatMap((value) => [...value]),
    [49, 50, 51, 52],
  );
  same(await valuesOf(json.read()), [1, 2, 3, 4]);
  same([await database.deleteTopic("formats"), await database.deleteTopic("formats")], [true, false]);
}

async function useKeys(database: Database): Promise<void> {
  const options: TopicOptions = { partitions: 2, config: { "cleanup.policy": "compact", "retention.ms": -1 } };
  const users = await database.topic<{ age: number } | null>("users", options);
  same([users.name, users.partitionCount], ["users", 2]);
  await rejects(database.topic("users", { partitions: 3 }), UsageError);
  const record: NewRecord<{ age: number }> = {
    key: "ada",
    value: { age: 36 },
    headers: { a: "b", c: null },
    timestamp: TIME,
  };
  const ifNew: TopicAppendOptions = { partition: 1, ifLastOffset: null };
  const address: RecordAddress = await users.append(record, ifNew);
  same([address.topic, address.partition, address.offset], ["users", 1, 0]);
  const conflict: unknown = await users.append(record, ifNew).catch((error: unknown) => error);
  ok(conflict instanceof ConflictError);
  same([conflict.name, conflict.code, conflict.actual], ["ConflictError", "CONFLICT", 0]);
  same(new ConflictError("message", null).actual, null);
  await users.dropIndex();
  const found: TopicRecord<{ age: number }> | null = await users.get("ada", { partition: 1 });
  ok(found !== null);
  same({ key: found.key, value: found.value, headers: { ...found.headers }, timestamp: found.timestamp }, record);
  await users.append({ key: "ada", value: null }, { partition: 1, ifLastOffset: found.offset });
  same(await users.get("ada", { partition: 1 }), null);
  same([users.startOffset(1), users.endOffset(1), users.endOffset(0)], [0, 2, 0]);
  await users.cleanUp();
  same(await valuesOf(users.read({ partition: 1 })), [null]);
}

async function useReads(numbers: Topic<number>): Promise<void> {
  const records = [0, 1, 2, 3, 4].map((value) => ({ key: `k${value % 2}`, value, timestamp: TIME + value }));
  const addresses: RecordAddress[] = await numbers.append(records, { ifEndOffset: 0 });
  same(
    addresses.map(({ offset }) => offset),
    [0, 1, 2, 3, 4],
  );
  await rejects(numbers.append(records, { ifEndOffset: 0 }), { code: "CONFLICT", actual: 5 });
  const reads: [TopicReadOptions, number[]][] = [
    [{ from: 1, to: 3 }, [1, 2]],
    [{ since: TIME + 1, until: new Date(TIME + 4) }, [1, 2, 3]],
    [{ since: new Date(TIME + 2), until: TIME + 3 }, [2]],
    [{ reverse: true, limit: 2 }, [4, 3]],
    [{ last: 2 }, [3, 4]],
    [{ key: "k1" }, [1, 3]],
    [{ from: "end" }, []],
  ];
  for (const [options, expected] of reads) same(await valuesOf(numbers.read(options)), expected);
  same(await Array.fromAsync(numbers.readMany({ batchSize: 2 }), ({ length }) => length), [2, 2, 1]);
  await rejects(valuesOf(numbers.read({ signal: AbortSignal.abort(new Error("stop")) })), { message: "stop" });
  await numbers.deleteBefore(1, { partition: 0 });
  await rejects(valuesOf(numbers.read({ from: 0, onOutOfRange: "error" })), { code: "OFFSET_OUT_OF_RANGE" });
  same(await valuesOf(numbers.read({ from: 0, onOutOfRange: "earliest" })), [1, 2, 3, 4]);
}

async function useFollowers(numbers: Topic<number>): Promise<void> {
  const stop = new AbortController();
  const options: FollowOptions = { from: numbers.endOffset(), signal: stop.signal };
  const follower = numbers.follow(options);
  const next = follower.next();
  const many = Array.fromAsync(numbers.followMany({ from: 4, limit: 2, batchSize: 1 }));
  await numbers.append({ value: 5 });
  same((await next).value?.value, 5);
  same(
    (await many).map((records) => records.map(({ value }) => value)),
    [[4], [5]],
  );
  stop.abort();
  same(await valuesOf(follower), []);
}

async function usePositions(database: Database, numbers: Topic<number>): Promise<void> {
  const sums = await database.topic<number>("sums");
  const position: TopicPosition = await numbers.position("adder");
  const records = await Array.fromAsync(numbers.read({ from: position }));
  await position.save(records[0]!);
  await position.save(records.slice(0, 2));
  same([position.name, [...position.offsets]], ["adder", [3]]);
  const write: AtomicWrite = database.atomic().append(sums, { key: "sum", value: 6 }, { ifLastOffset: null });
  const written: RecordAddress[] = await write
    .append(numbers, [{ value: 6 }])
    .save(position, records[2]!)
    .commit();
  same(
    written.map(({ offset, topic }) => `${topic} ${offset}`),
    ["sums 0", "numbers 6"],
  );
  const refused = database.atomic().save(position, records).append(sums, { value: 0 }, { ifEndOffset: 0 });
  await rejects(refused.commit(), ConflictError);
  same((await sums.get("sum"))?.value, 6);
}

async function useBackups(database: Database, folder: string): Promise<void> {
  const options: DatabaseBackupOptions = { keep: 1 };
  const full: DatabaseBackup = await database.backup(folder);
  const incremental: DatabaseBackup = await database.backup(folder, options);
  same(incremental.id, full.id + 1);
  ok(incremental.addedBytes < full.addedBytes);
}

const dir = process.argv[2]!;
{
  const logger: Logger = { debug() {}, info() {}, warn() {}, error() {} };
  const options: DatabaseOptions = { flush: "commit", properties: { "offsets.topic.num.partitions": 2 }, logger };
  const database: Database = await openDatabase(dir, options);
  const numbers = await database.topic<number>("numbers");
  await useFormats(database);
  await useKeys(database);
  await useReads(numbers);
  await useFollowers(numbers);
  await usePositions(database, numbers);
  await useBackups(database, `${dir}-backups`);
  await database.close();
}
{
  await using database = await openDatabase(dir);
  same(database.listTopics(), ["numbers", "sums", "users"]);
  const numbers = await database.topic<number>("numbers");
  same(numbers.startOffset(), 1);
  same(await valuesOf(numbers.read({ from: await numbers.position("adder") })), [4, 5, 6]);
  await using broker = await startBroker({ dir, port: 0, registryPort: 0 });
  ok(broker.registryUrl?.startsWith("http://"));
}
console.log("all as it was");
