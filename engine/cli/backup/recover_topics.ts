import type { Cluster } from "../../cluster/client/cluster.ts";
import { findErrorMessage } from "../../cluster/client/error_message.ts";
import { recoveriesOf } from "../../cluster/metadata/configs/tiered_topics.ts";
import { locationText } from "../../cluster/tier/ownership/owner_file.ts";
import type { StoreLocation } from "../../cluster/tier/ownership/owner_file.ts";
import type { StoreNotes } from "../../cluster/tier/ownership/store_notes.ts";
import { recoveryRequest, storedTopics } from "../../cluster/tier/objects/stored_topics.ts";
import type { StoredTopic } from "../../cluster/tier/objects/stored_topics.ts";
import { onlyKafkaErrors } from "../../cluster/tier/tier_context.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { UsageError } from "../../core/model/errors.ts";
import { metadataRequest, metadataResponse } from "../../core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../core/wire/api/19_create_topics.ts";
import { SystemRandom } from "../../io/random.ts";
import type { Command, Flags, Terminal } from "../../tools/shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../../tools/shell/connection_flags.ts";
import { readServerConfig } from "../../tools/shell/server_properties.ts";
import { bytesText, counted } from "../../tools/shell/units.ts";
import { parseLocation, withStore } from "../../tools/backup/open_store.ts";
import { findShortPartition } from "./recovered_ends.ts";
import { StoreIdLookup } from "./store_id.ts";

const CREATE_TOPICS = { request: createTopicsRequest, response: createTopicsResponse };
const METADATA = { request: metadataRequest, response: metadataResponse };

export const recoverTopicsCommand: Command = {
  name: "recover-topics",
  summary: "Recreate tiered topics from their object store, after all disks were lost.",
  positionals: "",
  takesS3: true,
  flags: {
    ...CONNECTION_FLAGS,
    remote: { kind: "text", value: "URL", help: "the store: s3://BUCKET/PREFIX, or a folder" },
    config: { kind: "text", value: "FILE", help: "take the store from this server.properties instead" },
    topic: { kind: "list", short: "t", value: "NAME", help: "only this topic, by name or ID; can be repeated" },
    "replication-factor": { kind: "number", value: "N", help: "instead of each topic's former one" },
    "take-over": { kind: "switch", help: "let the cluster upload and delete; the former one is gone" },
    "dry-run": { kind: "switch", help: "only list the topics in the store" },
    json: { kind: "switch", help: "print one JSON object per topic" },
  },
  notes: `
Start an empty node or cluster with the same store first, and keep clients away until the command has ended.
Without --take-over the cluster only reads the remote segments. The command can be repeated.

  millrace recover-topics --remote s3://my-bucket/cluster-1 --take-over`,
  run: (flags, _positionals, terminal) => {
    const location = namedStore(flags);
    return withStore(location, async (notes) => {
      if (terminal.interactive) terminal.error(`listing ${locationText(location)} ...\n`);
      const topics = chosenTopics(await storedTopics(notes), flags, location);
      if (!flags.switch("dry-run"))
        return withCluster(flags, (cluster) =>
          recoverAll({ cluster, storeId: new StoreIdLookup(cluster), notes, flags, terminal }, topics),
        );
      for (const topic of topics) print(terminal, flags, topic, { state: "in the store" });
      return 0;
    });
  },
};

interface Target {
  readonly cluster: Cluster;
  readonly storeId: StoreIdLookup;
  readonly notes: StoreNotes;
  readonly flags: Flags;
  readonly terminal: Terminal;
}

interface Result {
  readonly state: "in the store" | "recovered" | "recovered read-only" | "exists" | "failed";
  readonly error?: string;
}

function namedStore(flags: Flags): StoreLocation {
  const path = flags.text("config");
  if (path === undefined) return parseLocation(flags.required("remote", "name the store, or give --config"));
  if (flags.has("remote")) throw new UsageError("give --remote or --config, not both");
  const { remote } = readServerConfig(path);
  if (remote === null) throw new UsageError(`--config ${path} has no tiered storage: give --remote instead`);
  return remote;
}

function chosenTopics(all: readonly StoredTopic[], flags: Flags, location: StoreLocation): readonly StoredTopic[] {
  const names = flags.list("topic");
  const isNamed = ({ note, topicId }: StoredTopic, name: string): boolean => name === note.name || name === topicId;
  const unknown = names.find((name) => !all.some((topic) => isNamed(topic, name)));
  if (all.length === 0 || unknown !== undefined) {
    throw new UsageError(
      `${locationText(location)} has no tiered topic ${unknown ?? "at all"}: check the bucket and prefix`,
    );
  }
  return names.length === 0 ? all : all.filter((topic) => names.some((name) => isNamed(topic, name)));
}

async function recoverAll(target: Target, topics: readonly StoredTopic[]): Promise<number> {
  const byName = Map.groupBy(topics, ({ note }) => note.name);
  let exitCode = 0;
  for (const topic of topics) {
    const result =
      byName.get(topic.note.name)!.length > 1
        ? failed("the store has several topics of this name: choose one with --topic ID")
        : await recover(target, topic).catch(notServed);
    if (result.state === "failed") exitCode = 1;
    print(target.terminal, target.flags, topic, result);
  }
  return exitCode;
}

async function recover(target: Target, topic: StoredTopic): Promise<Result> {
  const { cluster, flags, notes } = target;
  const { note, topicId } = topic;
  const { topics } = await cluster.any(METADATA, { topics: [{ name: note.name }], allowAutoTopicCreation: false });
  const existing = topics.find((each) => each.topicId === topicId);
  const error = existing === undefined ? await create(target, topic) : null;
  if (error !== null) return failed(error);
  const recoveries = existing === undefined ? note.recoveries + 1 : recoveriesOf(existing.partitions);
  const isReader = recoveries > note.recoveries || (note.heir !== undefined && recoveries === note.recoveries);
  const short = await findShortPartition(cluster, notes, topic, target.terminal);
  if (short !== null) {
    const advice = isReader
      ? "delete the topic here, which leaves its objects, and recover it again"
      : "recover it on an empty cluster";
    return failed(`${short}: ${advice}`);
  }
  if (!flags.switch("take-over")) return { state: isReader ? "recovered read-only" : "exists" };
  const storeId = await target.storeId.find();
  if (storeId === null) {
    return failed("the cluster may not write to the store: see the brokers' /health. They must run this release");
  }
  if (!isReader) {
    if (recoveries === note.recoveries && (note.storeId ?? storeId) === storeId) return { state: "exists" };
    return failed(
      "another cluster owns it: delete the topic here, and recover it again. That leaves its objects, but loses " +
        "the records that this cluster has not uploaded",
    );
  }
  const owned = { ...note, storeId, heir: undefined, recoveries };
  await notes.handOver(topicId, owned, note.storeId, new SystemRandom().uuid());
  return { state: "recovered" };
}

/** Resolves to the error message, or to null on success. */
async function create({ cluster, flags, notes }: Target, topic: StoredTopic): Promise<string | null> {
  const request = recoveryRequest(topic, flags.number("replication-factor", 1));
  const send = async (validateOnly: boolean): Promise<string | null> => {
    const { errorCode, errorMessage, topicId } = (await cluster.any(CREATE_TOPICS, { topics: [request], validateOnly }))
      .topics[0]!;
    if (errorCode !== ErrorCode.NONE) return `${errorMessage ?? findErrorMessage(errorCode)}${ADVICE[errorCode] ?? ""}`;
    return topicId === topic.topicId
      ? null
      : "the active controller cannot keep a topic's ID: it must run this release of Millrace";
  };
  const refusal = await send(true);
  if (refusal !== null) return refusal;
  // A cluster assumes that it owns a topic that has no note in the store.
  if (topic.isGuessed) await notes.topic(topic.topicId).write(topic.note);
  return send(false);
}

const ADVICE: Readonly<Record<number, string>> = {
  [ErrorCode.TOPIC_ALREADY_EXISTS]: " It has another ID; a client may have created it. Delete it, and try again.",
  [ErrorCode.INVALID_REPLICATION_FACTOR]: " Start all brokers, or give --replication-factor.",
};

function notServed(error: unknown): Result {
  return failed(`${onlyKafkaErrors(error).message}. See the brokers' /health, and run this command again`);
}

function failed(error: string): Result {
  return { state: "failed", error };
}

function print(terminal: Terminal, flags: Flags, topic: StoredTopic, { error, state }: Result): void {
  const { bytes, isGuessed, note, topicId } = topic;
  const segments = topic.copies.length;
  const { name, partitions } = note;
  if (flags.switch("json")) {
    const row = {
      topic: name,
      topicId,
      partitions,
      segments,
      bytes,
      hasConfigs: !isGuessed,
      state,
      error: error ?? null,
    };
    return void terminal.out(`${JSON.stringify(row)}\n`);
  }
  const size = `${counted(partitions, "partition")}, ${counted(segments, "segment")}, ${bytesText(bytes)}`;
  const remark = error ?? (isGuessed ? "its configs are not in the store, so it keeps all records" : null);
  terminal.out(`${name} (${topicId}, ${size}): ${state}${remark === null ? "" : `: ${remark}`}\n`);
}
