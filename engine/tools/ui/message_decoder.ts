import type { StoredRecord } from "../../core/model/records.ts";
import { within } from "../../io/async/wait.ts";
import { decodePart, isKeyAmbiguous, withJson } from "../client/registry/record_codec.ts";
import type { Decoding, Decodings, Part } from "../client/registry/record_codec.ts";
import type { RegisteredSchema, RegistryClient, SchemaId } from "../client/registry/registry_client.ts";
import { RegistryClientError } from "../client/registry/transport.ts";
import type { RequestContext } from "./request_context.ts";

/** How long one request waits for schemas in total. After that it shows bytes. */
const WAIT_MS_MAX = 3_000;
/** After one request has waited in vain, those of the next SLOW_MS wait only briefly. */
const SLOW_MS = 10_000;
const SLOW_WAIT_MS_MAX = 100;
/** Decoding blocks the broker's event loop. */
const DECODED_BYTES_MAX = 2 * 1024 * 1024;
const NOT_DECODED: Decodings = { key: null, value: null };
const TOO_SLOW = "the schema registry did not respond in time";

export interface DecodingScope {
  readonly topic: string;
  /** Whether to decode keys even without the subject TOPIC-key. */
  readonly decodesKeys?: boolean | null;
}

export interface DecodedRecord extends Decodings {
  /** The record with JSON in place of the parts that were decoded. */
  readonly readable: StoredRecord;
}

/** Decodes the records of one request, with the permissions of its user. It never fails because of the registry. */
export class MessageDecoder {
  /** Why the registry withheld a schema, if it did. A search then has seen only the bytes of some messages. */
  failure: string | null = null;
  readonly #context: RequestContext;
  readonly #lookups = new Map<string | number, Promise<RegisteredSchema>>();
  readonly #scope: DecodingScope;
  readonly #isKnownSlow: boolean;
  #hasKeySubject: Promise<boolean> | undefined;
  #waitMs: number;

  constructor(context: RequestContext, scope: DecodingScope) {
    this.#context = context;
    this.#scope = scope;
    this.#isKnownSlow = context.clock.monotonicMs() < (context.registry?.slow.untilMs ?? -Infinity);
    this.#waitMs = this.#isKnownSlow ? SLOW_WAIT_MS_MAX : WAIT_MS_MAX;
  }

  get hasRegistry(): boolean {
    return this.#context.registry !== null;
  }

  async decode(record: StoredRecord): Promise<DecodedRecord> {
    if (!this.hasRegistry) return { ...NOT_DECODED, readable: record };
    const isKeyPlain = isKeyAmbiguous(record) && !(await this.#decodesKeys());
    const decodings = {
      key: isKeyPlain ? null : await this.#decodePart(record, "key"),
      value: await this.#decodePart(record, "value"),
    };
    return { ...decodings, readable: withJson(record, decodings) };
  }

  /** Sends another request to the registry within the same time limit. Returns null if it fails. */
  async ask<Response>(request: (client: RegistryClient) => Promise<Response>): Promise<Response | null> {
    try {
      return await this.#inTime(request);
    } catch (error) {
      if (!(error instanceof RegistryClientError)) throw error;
      this.failure ??= error.message;
      return null;
    }
  }

  #decodesKeys(): boolean | Promise<boolean> {
    const { decodesKeys, topic } = this.#scope;
    if (decodesKeys === true) return true;
    return (this.#hasKeySubject ??= this.ask((client) => client.hasKeySubject(topic)).then(Boolean));
  }

  async #decodePart(record: StoredRecord, part: Part): Promise<Decoding> {
    try {
      return await decodePart(record, part, (schemaId) => {
        if (record[part]!.length <= DECODED_BYTES_MAX) return this.#lookUp(schemaId);
        throw new RegistryClientError("denied", "the web UI decodes up to 2 MiB: use `millrace consume --registry`");
      });
    } catch (error) {
      if (!(error instanceof RegistryClientError)) throw error;
      this.failure ??= error.message;
      return { problem: error.message };
    }
  }

  #lookUp(schemaId: SchemaId): Promise<RegisteredSchema> {
    const name = "id" in schemaId ? schemaId.id : schemaId.guid;
    if (!this.#lookups.has(name))
      this.#lookups.set(
        name,
        this.#inTime((client) => client.schemaById(schemaId)),
      );
    return this.#lookups.get(name)!;
  }

  async #inTime<Response>(request: (client: RegistryClient) => Promise<Response>): Promise<Response> {
    const { clock, registry } = this.#context;
    const giveUp = (): never => {
      if (!this.#isKnownSlow) registry!.slow.untilMs = clock.monotonicMs() + SLOW_MS;
      throw new RegistryClientError("unavailable", TOO_SLOW);
    };
    if (this.#waitMs <= 0) giveUp();
    const startMs = clock.monotonicMs();
    try {
      return await within(clock, Math.ceil(this.#waitMs), request(registry!.client), giveUp);
    } finally {
      this.#waitMs -= clock.monotonicMs() - startMs;
    }
  }
}
