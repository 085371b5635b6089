/** How `millrace produce --registry` encodes JSON. */
import { UsageError } from "../../../core/model/errors.ts";
import type { JsonPart } from "../../client/record_json.ts";
import { PARTS, hashOf, withEncoded, writerOf } from "../../client/registry/record_codec.ts";
import type { Part, Writer } from "../../client/registry/record_codec.ts";
import type { RegisteredSchema, RegistryClient, SchemaId } from "../../client/registry/registry_client.ts";
import { RegistryClientError } from "../../client/registry/transport.ts";
import type { Flags } from "../../shell/command.ts";
import type { LineReader, LineRecord } from "./lines_to_records.ts";

/** Strips a byte-order mark, which is not valid JSON. */
const fromUtf8 = new TextDecoder("utf-8", { fatal: true });

/** Encodes the keys and values that another reader finds in the lines. */
export class RecordEncoder {
  readonly #lines: LineReader;
  readonly #registry: RegistryClient;
  readonly #flags: Flags;
  readonly #writers = new Map<Part, Writer>();
  /** By part and hash. Null: the subject has no such version. */
  readonly #versions = new Map<string, RegisteredSchema | null>();

  private constructor(lines: LineReader, registry: RegistryClient, flags: Flags) {
    this.#lines = lines;
    this.#registry = registry;
    this.#flags = flags;
  }

  /** Looks up the subjects that are sure to be needed, so that a mistake creates no topic. Throws UsageError. */
  static async open(lines: LineReader, registry: RegistryClient, flags: Flags): Promise<RecordEncoder> {
    const encoder = new RecordEncoder(lines, registry, flags);
    const isJson = flags.switch("from-json");
    for (const part of PARTS) {
      if (encoder.#isNamed(part) || (part === "value" && !isJson)) await encoder.#subjectWriter(part);
    }
    return encoder;
  }

  /** `record` is the one that the reader returned last. Throws UsageError, which names the line. */
  async encode(record: LineRecord): Promise<LineRecord> {
    try {
      for (const part of PARTS) {
        const given = record.json === undefined ? this.#textPart(record, part) : record.json[part];
        if (given === null || (given.isText && part === "key" && !this.#isNamed(part))) continue;
        record = withEncoded(record, part, given.json, await this.#writerFor(part, given));
      }
      return record;
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      throw new UsageError(`line ${this.#lines.lineOf(this.#lines.count - 1)}: ${error.message}`, { cause: error });
    }
  }

  #textPart(record: LineRecord, part: Part): JsonPart | null {
    const bytes = record[part] ?? null;
    if (bytes === null || (part === "key" && !this.#isNamed(part))) return null;
    try {
      return { json: fromUtf8.decode(bytes), isText: true, schema: null };
    } catch (error) {
      throw new UsageError(`the ${part} is not UTF-8: save the file as UTF-8`, { cause: error });
    }
  }

  async #writerFor(part: Part, { schema }: JsonPart): Promise<Writer> {
    if (schema === null) return this.#subjectWriter(part);
    const { hash, message, schemaId } = schema;
    if (!this.#isNamed(part)) return writerOf(await this.#schemaOfLine(part, schemaId, hash), message);
    const same = hash === undefined || this.#flags.has(`${part}-version`) ? null : await this.#versionWith(part, hash);
    if (same !== null) return writerOf(same, this.#flags.text(`${part}-message`) ?? message);
    const writer = await this.#subjectWriter(part);
    const keepsMessage = writer.message === undefined && writer.schema.type === "PROTOBUF";
    return keepsMessage ? writerOf(writer, message) : writer;
  }

  /** The line may come from another registry, in which its id stands for another schema. */
  async #schemaOfLine(part: Part, schemaId: SchemaId, hash: string | undefined): Promise<RegisteredSchema> {
    if (hash === undefined) return this.#registry.schemaById(schemaId);
    const known = this.#versions.get(`${part} ${hash}`);
    const found = known ?? (await this.#registry.schemaById(schemaId).catch(nullIfMissing));
    const same = found !== null && hashOf(found.schema) === hash ? found : await this.#versionWith(part, hash);
    if (same !== null) return same;
    const advice = `register it under ${this.#subjectOf(part)}, or name a subject with --${part}-subject`;
    throw new UsageError(`this registry does not have the schema that the ${part} was decoded by: ${advice}`);
  }

  async #versionWith(part: Part, hash: string): Promise<RegisteredSchema | null> {
    const key = `${part} ${hash}`;
    const subject = this.#subjectOf(part);
    if (this.#versions.has(key)) return this.#versions.get(key)!;
    let same: RegisteredSchema | null = null;
    for (const version of ((await this.#registry.versions(subject).catch(nullIfMissing)) ?? []).toReversed()) {
      const registered = await this.#registry.schemaOfSubject(subject, version);
      if (hashOf(registered.schema) !== hash) continue;
      same = registered;
      break;
    }
    this.#versions.set(key, same);
    return same;
  }

  #subjectOf(part: Part): string {
    return this.#flags.text(`${part}-subject`) ?? `${this.#flags.text("topic")}-${part}`;
  }

  #isNamed(part: Part): boolean {
    return ["subject", "version", "message"].some((name) => this.#flags.has(`${part}-${name}`));
  }

  async #subjectWriter(part: Part): Promise<Writer> {
    const known = this.#writers.get(part);
    if (known !== undefined) return known;
    const flags = this.#flags;
    const subject = this.#subjectOf(part);
    const version = flags.text(`${part}-version`) === "latest" ? null : (flags.number(`${part}-version`, 1) ?? null);
    const registered = await this.#registry.schemaOfSubject(subject, version).catch((error: unknown) => {
      if (!(error instanceof RegistryClientError) || error.fault !== "missing") throw error;
      throw new UsageError(`${error.message}: register it, or name another with --${part}-subject`, { cause: error });
    });
    const writer = writerOf(registered, flags.text(`${part}-message`));
    this.#writers.set(part, writer);
    return writer;
  }
}

function nullIfMissing(error: unknown): null {
  if (error instanceof RegistryClientError && error.fault === "missing") return null;
  throw error;
}
