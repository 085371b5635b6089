/** The flags and client properties of Kafka's console producer and consumer. */
import { UsageError } from "../../core/model/errors.ts";
import type { Flag, FlagValues } from "../../tools/shell/command.ts";
import { textFlag } from "./script.ts";
import type { ClientProperties, Script } from "./script.ts";

const COMMAND_PROPERTY: Flag = { kind: "list", value: "KEY=VALUE", help: "a client property; repeatable" };

const TUNING = "leave it out; the producer sets its own buffers, timeouts and retries";

/** Ignoring one of these would change which records are written or read. */
const UNSUPPORTED_PROPERTIES = ["interceptor.classes", "partitioner.class", "transactional.id", "group.instance.id"];

/** Client properties that the connection uses. */
const OF_CONNECTION = /^(ssl\.|sasl\.|security\.|bootstrap\.servers$|client\.id$)/;

export const CONSOLE_PRODUCER: Script = {
  command: async () => (await import("../../tools/admin/records/produce.ts")).produceCommand,
  flags: {
    "command-property": COMMAND_PROPERTY,
    "reader-property": { kind: "list", value: "KEY=VALUE", help: "parse.key, key.separator, parse.headers, etc." },
    "reader-config": textFlag("FILE", "the reader's properties, as a file"),
    "max-block-ms": textFlag("MS", "how long to wait for a broker (default 60000)"),
    sync: { kind: "switch", help: "send each record in a batch of its own" },
  },
  aliases: {
    "broker-list": "bootstrap-server",
    "producer.config": "command-config",
    "producer-property": "command-property",
    property: "reader-property",
    "request-required-acks": "acks",
    "max-partition-memory-bytes": "batch-size",
  },
  refused: {
    "line-reader": "Java classes cannot be loaded; use --reader-property, or `millrace produce --from-json`",
    timeout: "leave it out; a line is sent within 100 ms",
    "message-send-max-retries": TUNING,
    "retry-backoff-ms": TUNING,
    "request-timeout-ms": TUNING,
    "metadata-expiry-ms": TUNING,
    "max-memory-bytes": TUNING,
    "socket-buffer-size": TUNING,
  },
  connectMs: (flags, client) => flags.number("max-block-ms") ?? Number(client.get("max.block.ms") ?? 60_000),
  translate(values, client, warn) {
    checkProperties(client, ["acks", "compression.type", "batch.size", "max.block.ms"], warn);
    const batchBytes = values["sync"] === true ? "1" : (values["batch-size"] ?? client.get("batch.size"));
    return {
      acks: client.get("acks"),
      "compression-codec": client.get("compression.type"),
      ...values,
      // In Kafka, 0 turns batching off.
      "batch-size": batchBytes === "0" ? "1" : batchBytes,
    };
  },
  run: async (flags, _words, terminal) => (await import("./console_producer.ts")).consoleProducer(flags, terminal),
};

export const CONSOLE_CONSUMER: Script = {
  command: async () => (await import("../../tools/admin/records/consume.ts")).consumeCommand,
  flags: {
    "command-property": COMMAND_PROPERTY,
    include: textFlag("REGEX", "consume all topics that match, instead of --topic"),
    formatter: textFlag("CLASS", "DefaultMessageFormatter or NoOpMessageFormatter"),
    "formatter-property": { kind: "list", value: "KEY=VALUE", help: "print.key, print.timestamp, key.separator, etc." },
    "formatter-config": textFlag("FILE", "the formatter's properties, as a file"),
    "key-deserializer": textFlag("CLASS", "one of Kafka's deserializers for strings and numbers"),
    "value-deserializer": textFlag("CLASS", "the same for values"),
    "skip-message-on-error": { kind: "switch", help: "skip a record that cannot be deserialized" },
  },
  aliases: {
    whitelist: "include",
    "consumer.config": "command-config",
    "consumer-property": "command-property",
    property: "formatter-property",
  },
  refused: { "enable-systest-events": "leave it out", "new-consumer": "leave it out" },
  connectMs: (flags) => (flags.text("timeout-ms") === "-1" ? null : flags.number("timeout-ms")) ?? Infinity,
  translate: consumerValues,
  run: async (flags, _words, terminal) => (await import("./console_consumer.ts")).consoleConsumer(flags, terminal),
};

function consumerValues(values: FlagValues, client: ClientProperties, warn: (text: string) => void): FlagValues {
  const honoured = ["group.id", "auto.offset.reset", "isolation.level", "enable.auto.commit"];
  checkProperties(client, [...honoured, "allow.auto.create.topics", "exclude.internal.topics"], warn);
  const group = values["group"] ?? (values["partition"] === undefined ? client.get("group.id") : undefined);
  if (group !== undefined && group !== (client.get("group.id") ?? group)) {
    throw new UsageError("--group and the group.id property differ: give one of them");
  }
  if (group !== undefined && client.get("enable.auto.commit") === "false") {
    throw new UsageError("enable.auto.commit=false is not supported: leave out the group to read without committing");
  }
  const reset = client.get("auto.offset.reset") ?? "latest";
  if (reset !== "earliest" && reset !== "latest") {
    throw new UsageError(`auto.offset.reset=${reset} is not supported: give earliest or latest`);
  }
  const unlimited = (name: string) => (values[name] === "-1" ? undefined : values[name]);
  const seeks = values["partition"] !== undefined || values["offset"] !== undefined;
  return {
    "from-beginning": reset === "earliest" && !seeks ? true : undefined,
    ...values,
    group,
    "isolation-level": values["isolation-level"] ?? client.get("isolation.level") ?? "read_uncommitted",
    "max-messages": unlimited("max-messages"),
    "timeout-ms": unlimited("timeout-ms"),
    "create-topic": client.get("allow.auto.create.topics") !== "false",
    "include-internal": client.get("exclude.internal.topics") === "false",
  };
}

function checkProperties(client: ClientProperties, honoured: readonly string[], warn: (text: string) => void): void {
  const unsupported = UNSUPPORTED_PROPERTIES.find((name) => (client.get(name) ?? "") !== "");
  if (unsupported !== undefined) throw new UsageError(`${unsupported} is not supported: leave it out`);
  // A line that does not look like a property may be part of a secret.
  const unused = [...client.keys()].filter(
    (name) => /^[a-z]+(\.[a-z]+)+$|^retries$/.test(name) && !OF_CONNECTION.test(name) && !honoured.includes(name),
  );
  if (unused.length > 0) warn(`these client properties have no effect here: ${unused.join(", ")}`);
}
