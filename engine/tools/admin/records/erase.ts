import { UsageError } from "../../../core/model/errors.ts";
import { KeyPrefix, SearchKey, prefixEnd } from "../../../database/keys/index_part.ts";
import type { EraseOptions, PurgeResult } from "../../../embed/database/api.ts";
import type { Target } from "../../../embed/database/backend.ts";
import { codecOf } from "../../../embed/database/record_format.ts";
import { Session } from "../../../embed/database/session.ts";
import { TopicHandle } from "../../../embed/database/topic.ts";
import { TopicPartitions } from "../../../embed/database/topic_partitions.ts";
import { isInternalTopic } from "../../../core/model/topic_name.ts";
import { ignore } from "../../../io/async/wait.ts";
import { SystemClock } from "../../../io/clock.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, existingTopic, withCluster } from "../../shell/connection_flags.ts";
import { Progress } from "../../shell/progress.ts";
import { connectBackend } from "../library_backend.ts";

const SLOW_MS = 5_000;
const NO_PURGE: PurgeResult = { left: [], rewrittenBytes: 0 };

interface Erasure {
  /** By the text that was typed. */
  readonly keys: ReadonlyMap<string, SearchKey>;
  readonly options: EraseOptions;
}

/** `millrace erase`: `topic.erase` and `topic.purge`. */
export const eraseCommand: Command = {
  name: "erase",
  summary: "Erase the records of a key, and remove their bytes from all files.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    topic: { kind: "text", short: "t", value: "NAME", help: "topic" },
    key: { kind: "list", value: "KEY", help: "erase the records of this key" },
    prefix: { kind: "list", value: "TEXT", help: "erase those of all keys that begin with it" },
    base64: { kind: "switch", help: "the key or prefix is binary, in base64" },
    before: { kind: "text", value: "OFFSET", help: "only the records below this offset" },
    partition: { kind: "text", short: "p", value: "N", help: "only in this partition" },
    "no-purge": { kind: "switch", help: "leave the bytes to each replica's own purge, a minute later" },
    "purge-only": { kind: "switch", help: "erase nothing, and purge what was erased earlier" },
    json: { kind: "switch", help: "print JSON" },
  },
  notes: `
There is no prompt and no way back. Exits with code 1 if some bytes are left, and says where and why.
Backups keep what they have copied.

Examples:
  millrace erase --topic users --key ada
  millrace erase -b ./data --topic chats --prefix tenant-7/
  millrace erase --topic users --purge-only`,
  run(flags, _positionals, terminal) {
    const name = flags.required("topic", "name the topic to erase from");
    const erasure = erasureOf(flags);
    if (isInternalTopic(name)) throw new UsageError(`${name} is an internal topic, which only the brokers write to`);
    return withCluster(flags, async (cluster, connection) => {
      await existingTopic(cluster, name);
      const backend = await connectBackend(connection!);
      const session = new Session(backend);
      try {
        const stored = await backend.openTopic(name, { partitionCount: 1, configs: null, verify: ignore });
        return await erase(new TopicPartitions(session, stored), erasure, flags, terminal);
      } finally {
        await session.close();
      }
    });
  },
};

/** Null: only a purge. Throws UsageError. */
function erasureOf(flags: Flags): Erasure | null {
  if (flags.switch("purge-only")) {
    const other = ["key", "prefix", "base64", "before", "partition", "no-purge"].find((name) => flags.has(name));
    if (other === undefined) return null;
    throw new UsageError(`--purge-only purges the whole topic and erases nothing: leave out --${other}`);
  }
  const isPrefix = flags.has("prefix");
  if (flags.has("key") === isPrefix) throw new UsageError("give either --key or --prefix");
  const keyOf = (text: string): [string, SearchKey] => {
    // An unset shell variable must not erase a topic.
    if (isPrefix && text === "") {
      throw new UsageError("an empty --prefix would erase every key: use `millrace delete-records` for that");
    }
    const bytes = flags.switch("base64") ? decoded(text) : Buffer.from(text);
    return [text, isPrefix ? new KeyPrefix(bytes) : new SearchKey(bytes)];
  };
  const before = flags.number("before");
  const partition = flags.number("partition");
  const options = { ...(before !== undefined && { before }), ...(partition !== undefined && { partition }) };
  return { keys: new Map(flags.list(isPrefix ? "prefix" : "key").map(keyOf)), options };
}

function decoded(text: string): Uint8Array {
  try {
    return Uint8Array.fromBase64(text);
  } catch (error) {
    throw new UsageError("--base64: the key or prefix is not valid base64", { cause: error });
  }
}

/** A key without a record is erased too, for its deleted and aborted ones. This is for the operator's typos. */
async function hasRecord(partitions: TopicPartitions, key: SearchKey, { partition }: EraseOptions): Promise<boolean> {
  const range = { from: key.binary, to: prefixEnd(key.binary), isReverse: false };
  const query = { range, count: 1, endOffset: 0, withRecords: false, stop: undefined };
  const has = async (target: Target): Promise<boolean> => {
    if (!(key instanceof KeyPrefix)) return target.holds(key);
    const [endOffset] = await partitions.stored.stableEnds([target], undefined, false);
    const { entries, rest } = await target.keys({ ...query, endOffset: endOffset! });
    return entries.length > 0 || rest !== null;
  };
  const targets = partition === undefined ? partitions.all : [partitions.at(partition)];
  return (await Promise.all(targets.map(has))).includes(true);
}

async function erase(
  place: TopicPartitions,
  erasure: Erasure | null,
  flags: Flags,
  terminal: Terminal,
): Promise<number> {
  const topic = new TopicHandle(place, codecOf("bytes"));
  const say = flags.switch("json") ? ignore : (line: string): void => terminal.out(`${line}\n`);
  const notFound: string[] = [];
  for (const [text, key] of erasure?.keys ?? []) {
    const waiting = "waiting for the key index, or for an open transaction: see `millrace transactions`\n";
    const cancel = place.session.backend.machine.clock.after(SLOW_MS, () => terminal.error(waiting));
    try {
      const isFound = await hasRecord(place, key, erasure!.options);
      await topic.erase(key instanceof KeyPrefix ? { prefix: key.bytes } : key.bytes, erasure!.options);
      if (!isFound) notFound.push(text);
      say(isFound ? `Erased "${text}" from ${topic.name}.` : `No record of ${topic.name} matches "${text}".`);
    } finally {
      cancel();
    }
  }
  const result = flags.switch("no-purge") ? null : await purge(topic, terminal);
  if (flags.switch("json")) {
    const purged = result?.left.length === 0;
    const summary = { topic: topic.name, erased: erasure !== null, notFound, purged, ...(result ?? NO_PURGE) };
    terminal.out(`${JSON.stringify(summary)}\n`);
  }
  if (result === null) say("Each replica purges the bytes by itself. Kafka's clients see the records until then.");
  else if (result.left.length === 0) say(`Purged: ${result.rewrittenBytes} bytes were rewritten.`);
  else {
    say("Some bytes are left. Run `millrace erase --purge-only` for this topic once the causes are gone:");
    for (const { nodeId, partition, reason } of result.left) {
      say(`  ${partition === null ? "" : `partition ${partition}, `}node ${nodeId}: ${reason}`);
    }
    return 1;
  }
  return 0;
}

function purge(topic: TopicHandle, terminal: Terminal): Promise<PurgeResult> {
  const progress = new Progress("purging", terminal, new SystemClock());
  const onProgress = ({ done, total }: { done: number; total: number }): void =>
    progress.update(done, total, "partitions");
  return topic.purge({ onProgress }).finally(() => progress.end());
}
