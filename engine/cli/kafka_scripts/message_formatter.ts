/** The output of Kafka's default message formatter. */
import { UsageError } from "../../core/model/errors.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import type { RecordFormat } from "../../tools/admin/records/records_output.ts";
import type { Flags, Terminal } from "../../tools/shell/command.ts";
import { warningLine } from "../../tools/shell/error_line.ts";
import { javaDouble } from "../../tools/shell/kafka_style.ts";
import { isTrue, toolProperties } from "./tool_properties.ts";

/** In the order of the output. */
const FIELDS = ["timestamp", "partition", "offset", "delivery", "epoch", "headers", "key", "value"] as const;
const PARTS = ["key", "value", "headers"] as const;
const PROPERTIES = [
  ...FIELDS.map((field) => `print.${field}`),
  ...PARTS.map((part) => `${part}.deserializer`),
  ...["key.separator", "line.separator", "headers.separator", "null.literal"],
];

/** Text, or the bytes of a record as they are. */
type Piece = string | Uint8Array;

const NUMBERS: Readonly<Record<string, readonly [size: number, read: (bytes: Buffer) => string]>> = {
  ShortDeserializer: [2, (bytes) => String(bytes.readInt16BE())],
  IntegerDeserializer: [4, (bytes) => String(bytes.readInt32BE())],
  LongDeserializer: [8, (bytes) => String(BigInt.asIntN(64, BigInt(`0x${bytes.toString("hex")}`)))],
  DoubleDeserializer: [8, (bytes) => javaDouble(bytes.readDoubleBE())],
};

/** Returns the format for a topic with the given message.timestamp.type. Throws UsageError. */
export function messageFormatter(flags: Flags, terminal: Terminal): (timestampType: string) => RecordFormat {
  const formatter = simpleName(flags.text("formatter") ?? "DefaultMessageFormatter");
  if (formatter === "NoOpMessageFormatter") return () => () => {};
  if (formatter !== "DefaultMessageFormatter") {
    const advice = "leave it out; for internal topics, use kafka-dump-log with a decoder such as --offsets-decoder";
    throw new UsageError(`--formatter ${formatter} is not supported: ${advice}`);
  }
  const properties = toolProperties(flags, "formatter", PROPERTIES, terminal);
  const reader = (part: (typeof PARTS)[number]) => {
    const read = deserializer(properties.get(`${part}.deserializer`) ?? flags.text(`${part}-deserializer`));
    return (bytes: Uint8Array | null): Piece =>
      bytes === null ? (properties.get("null.literal") ?? "null") : read(bytes);
  };
  const key = reader("key");
  const value = reader("value");
  const header = reader("headers");
  const shown = FIELDS.filter((field) => isTrue(properties, `print.${field}`, field === "value"));
  const between = properties.get("key.separator") ?? "\t";
  const end = properties.get("line.separator") ?? "\n";
  const comma = properties.get("headers.separator") ?? ",";
  return (timestampType) => {
    const fields: Record<(typeof FIELDS)[number], (record: StoredRecord, partition: number) => Piece[]> = {
      timestamp: ({ timestamp }) => [timestamp < 0 ? "NO_TIMESTAMP" : `${timestampType}:${timestamp}`],
      partition: (_record, partition) => [`Partition:${partition}`],
      offset: ({ offset }) => [`Offset:${offset}`],
      // Kafka's console consumer passes neither to its formatter.
      delivery: () => ["Delivery:NOT_PRESENT"],
      epoch: () => ["Epoch:NOT_PRESENT"],
      headers: ({ headers }) =>
        headers.length === 0
          ? ["NO_HEADERS"]
          : headers.flatMap((one, at) => [`${at === 0 ? "" : comma}${one.key}:`, header(one.value)]),
      key: (record) => [key(record.key)],
      value: (record) => [value(record.value)],
    };
    return (record, partition, output) => {
      try {
        const pieces = shown.flatMap((field) => [
          ...fields[field](record, partition),
          field === shown.at(-1) ? end : between,
        ]);
        for (const piece of pieces) output.add(typeof piece === "string" ? Buffer.from(piece) : piece);
      } catch (error) {
        if (!(error instanceof UsageError) || !flags.switch("skip-message-on-error")) throw error;
        terminal.error(warningLine(`offset ${record.offset} is skipped: ${error.message}`));
      }
    };
  };
}

function deserializer(className: string | undefined): (bytes: Uint8Array) => Piece {
  const name = simpleName(className ?? "StringDeserializer");
  if (name === "StringDeserializer" || name === "ByteArrayDeserializer") return (bytes) => bytes;
  if (!Object.hasOwn(NUMBERS, name)) {
    throw new UsageError(`${name} is not supported: use StringDeserializer, ${Object.keys(NUMBERS).join(", ")}`);
  }
  const [size, read] = NUMBERS[name]!;
  return (bytes) => {
    if (bytes.length !== size) throw new UsageError(`${name} needs ${size} bytes, and a record has ${bytes.length}`);
    return read(Buffer.from(bytes));
  };
}

function simpleName(className: string): string {
  return className.slice(className.lastIndexOf(".") + 1).trim();
}
