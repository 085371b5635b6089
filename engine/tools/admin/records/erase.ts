import { UsageError } from "../../../core/model/errors.ts";
import type { Erasable, EraseOptions, PurgeResult } from "../../../embed/database/api.ts";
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

interface Erasure {
  readonly what: Erasable;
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
    key: { kind: "text", value: "KEY", help: "erase the records of this key" },
    prefix: { kind: "text", value: "TEXT", help: "erase those of all keys that begin with it" },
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
    const [name, erasure] = [flags.required("topic", "name the topic to erase from"), erasureOf(flags)];
    if (isInternalTopic(name)) throw new UsageError(`${name} is an internal topic, which only the brokers write to`);
    return withCluster(flags, async (cluster, connection) => {
      await existingTopic(cluster, name);
      const backend = await connectBackend(connection!);
      const session = new Session(backend);
      try {
        const stored = await backend.openTopic(name, { partitionCount: 1, configs: null, verify: ignore });
        return await erase(
          new TopicHandle(new TopicPartitions(session, stored), codecOf("bytes")),
          erasure,
          flags,
          terminal,
        );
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
  const [key, prefix] = [flags.text("key"), flags.text("prefix")];
  if ((key === undefined) === (prefix === undefined)) throw new UsageError("give either --key or --prefix");
  const bytes = flags.switch("base64") ? decoded((key ?? prefix)!) : Buffer.from((key ?? prefix)!);
  // An unset shell variable must not erase a topic.
  if (prefix !== undefined && bytes.length === 0) {
    throw new UsageError("an empty --prefix would erase every key: use `millrace delete-records` for that");
  }
  const [before, partition] = [flags.number("before"), flags.number("partition")];
  const options = { ...(before !== undefined && { before }), ...(partition !== undefined && { partition }) };
  return { what: prefix === undefined ? bytes : { prefix: bytes }, options };
}

function decoded(text: string): Uint8Array {
  try {
    return Uint8Array.fromBase64(text);
  } catch (error) {
    throw new UsageError("--base64: the key or prefix is not valid base64", { cause: error });
  }
}

async function erase(topic: TopicHandle, erasure: Erasure | null, flags: Flags, terminal: Terminal): Promise<number> {
  const say = flags.switch("json") ? ignore : (line: string): void => terminal.out(`${line}\n`);
  if (erasure !== null) {
    await topic.erase(erasure.what, erasure.options);
    say(`Erased from ${topic.name}.`);
  }
  const result = flags.switch("no-purge") ? null : await purge(topic, terminal);
  if (flags.switch("json")) {
    const purged = result?.left.length === 0;
    const summary = { topic: topic.name, erased: erasure !== null, purged, left: [], rewrittenBytes: 0, ...result };
    terminal.out(`${JSON.stringify(summary)}\n`);
  }
  if (result === null) say("Each replica purges the bytes by itself. Kafka's clients see the records until then.");
  else if (result.left.length === 0) say(`Purged: ${result.rewrittenBytes} bytes were rewritten.`);
  else {
    say("Some bytes are left. Run `millrace erase --purge-only` for this topic once the causes are gone:");
    for (const { nodeId, partition, reason } of result.left) say(`  partition ${partition}, node ${nodeId}: ${reason}`);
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
