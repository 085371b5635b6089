/** `kafka-console-producer`: `millrace produce` with the line syntax of Kafka's default reader. */
import { UsageError } from "../../core/model/errors.ts";
import type { RecordHeader } from "../../core/model/records.ts";
import type { LineReader, LineRecord } from "../../tools/admin/records/lines_to_records.ts";
import { produce } from "../../tools/admin/records/produce.ts";
import type { Flags, Terminal } from "../../tools/shell/command.ts";
import { withCluster } from "../../tools/shell/connection_flags.ts";
import { isTrue, toolProperties } from "./tool_properties.ts";
import type { ToolProperties } from "./tool_properties.ts";

const SEPARATORS = {
  "key.separator": "\t",
  "headers.delimiter": "\t",
  "headers.separator": ",",
  "headers.key.separator": ":",
};
const PROPERTIES = ["parse.key", "parse.headers", "ignore.error", "null.marker", ...Object.keys(SEPARATORS)];
const OWN_FLAGS = ["key-separator", "header", "from-json", "keep-partitions", "registry"];
const CARRIAGE_RETURN = 0x0d;

export function consoleProducer(flags: Flags, terminal: Terminal): Promise<number> {
  const own = OWN_FLAGS.find((name) => flags.has(name));
  if (own !== undefined) throw new UsageError(`--${own} is a flag of \`millrace produce\`: use that command`);
  const isTyped = process.stdin.isTTY === true && process.stdout.isTTY === true;
  const prompt = (): void => (isTyped ? terminal.out(">") : undefined);
  const reader = new KafkaLineReader(toolProperties(flags, "reader", PROPERTIES, terminal), prompt);
  return withCluster(flags, (cluster) => {
    prompt();
    return produce(cluster, flags, [], terminal, reader);
  });
}

/** Reads `[HEADERS<tab>][KEY<tab>]VALUE`. */
class KafkaLineReader implements LineReader {
  readonly #properties: ToolProperties;
  readonly #nullMarker: Buffer | null;
  readonly #afterLine: () => void;
  count = 0;

  constructor(properties: ToolProperties, afterLine: () => void) {
    const marker = properties.get("null.marker");
    this.#properties = new Map([...Object.entries(SEPARATORS), ...properties]);
    this.#nullMarker = marker === undefined ? null : Buffer.from(marker);
    this.#afterLine = afterLine;
  }

  recordOf(bytes: Uint8Array): LineRecord {
    this.count++;
    const line = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length - (bytes.at(-1) === CARRIAGE_RETURN ? 1 : 0));
    const parses = (part: string): boolean => isTrue(this.#properties, `parse.${part}`);
    const [headers, rest] = parses("headers") ? this.#split(line, "headers.delimiter") : [null, line];
    const [key, value] = parses("key") ? this.#split(rest, "key.separator") : [null, rest];
    this.#afterLine();
    return { key: this.#orNull(key), value: this.#orNull(value), headers: this.#headersOf(this.#orNull(headers)) };
  }

  lineOf(place: number): number {
    return place + 1;
  }

  remarks(): string[] {
    return [];
  }

  #split(text: Buffer, property: keyof typeof SEPARATORS): [before: Buffer | null, after: Buffer] {
    const separator = this.#properties.get(property)!;
    const at = text.indexOf(separator);
    if (at >= 0) return [text.subarray(0, at), text.subarray(at + Buffer.byteLength(separator))];
    if (isTrue(this.#properties, "ignore.error")) return [null, text];
    const problem = `No ${property.replaceAll(".", " ")} found on line number ${this.count}`;
    throw new UsageError(`${problem}: add ${JSON.stringify(separator)}, or set ignore.error=true`);
  }

  #headersOf(text: Buffer | null): RecordHeader[] {
    return (text?.toString().split(this.#properties.get("headers.separator")!) ?? []).map((pair) => {
      const [key, value] = this.#split(Buffer.from(pair), "headers.key.separator");
      return key === null ? { key: pair, value: null } : { key: key.toString(), value: this.#orNull(value) };
    });
  }

  #orNull(bytes: Buffer | null): Buffer | null {
    return bytes !== null && this.#nullMarker?.equals(bytes) === true ? null : bytes;
  }
}
