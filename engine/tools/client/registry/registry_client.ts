import type { Clock } from "../../../io/clock.ts";
import type { Schema } from "../../../registry/formats/schema.ts";
import { BoundedCache } from "../../../core/base/bounded_cache.ts";
import {
  bodyOf,
  compatibilityOf,
  int32Of,
  listOf,
  registrationOf,
  storedSchemaOf,
  subjectVersionOf,
  textOf,
} from "./responses.ts";
import type { Registration, StoredSchema, SubjectVersion } from "./responses.ts";
import { ENTRY_LENGTH, SchemaCache, TEXT_LENGTH_MAX, resolveReferences } from "./schema_sources.ts";
import { RegistryClientError } from "./transport.ts";
import type { RegistryTransport } from "./transport.ts";

/** How a record names its schema. */
export type SchemaId = { readonly id: number } | { readonly guid: string };

export interface RegisteredSchema {
  readonly schemaId: SchemaId;
  readonly schema: Schema;
}

/** A registry that was set up anew gives the same ids to other schemas, so even successes expire. */
const FOUND_MS = 60_000;
const FAILED_MS = 2_000;

interface Found {
  readonly schema: Schema;
  readonly textLength: number;
}

interface Lookup {
  readonly found: Found | null;
  readonly result: Promise<RegisteredSchema>;
  readonly expiresAt: number;
}

interface SubjectCheck {
  readonly exists: Promise<boolean>;
  expiresAt: number;
}

/**
 * Reads from a schema registry. It caches what its transport was allowed to read, so users with different permissions
 * need a client each.
 *
 * Errors: every method rejects with RegistryClientError.
 */
export class RegistryClient {
  readonly #transport: RegistryTransport;
  readonly #clock: Clock;
  readonly #parsed: SchemaCache;
  readonly #lookups = new BoundedCache<Lookup>(TEXT_LENGTH_MAX);
  readonly #keySubjects = new BoundedCache<SubjectCheck>(TEXT_LENGTH_MAX);

  constructor(transport: RegistryTransport, clock: Clock, parsed = new SchemaCache()) {
    this.#transport = transport;
    this.#clock = clock;
    this.#parsed = parsed;
  }

  async subjects(): Promise<string[]> {
    return listOf(await this.#get("/subjects", "list of subjects"), textOf);
  }

  async versions(subject: string): Promise<number[]> {
    return listOf(await this.#get(`/subjects/${segment(subject)}/versions`, `subject ${subject}`), int32Of);
  }

  async hasSubject(subject: string, query = ""): Promise<boolean> {
    try {
      listOf(await this.#get(`/subjects/${segment(subject)}/versions`, `subject ${subject}`, query), int32Of);
      return true;
    } catch (error) {
      if (error instanceof RegistryClientError && error.fault === "missing") return false;
      throw error;
    }
  }

  /**
   * Whether TOPIC-key exists, even soft-deleted, and may be read. It is cached, because a reader asks for each record.
   * The last response stays in use while the registry is unavailable.
   */
  hasKeySubject(topic: string): Promise<boolean> {
    const known = this.#keySubjects.get(topic);
    if (known !== undefined && this.#clock.monotonicMs() < known.expiresAt) return known.exists;
    const exists = this.hasSubject(`${topic}-key`, "deleted=true").catch(async (error: unknown) => {
      if (error instanceof RegistryClientError && error.fault !== "unavailable") return false;
      const expired = await known?.exists.catch(() => undefined);
      if (expired === undefined) throw error;
      return expired;
    });
    const check: SubjectCheck = { exists, expiresAt: Infinity };
    const keep = (isFound: unknown): void => {
      check.expiresAt = this.#clock.monotonicMs() + (isFound === true ? FOUND_MS : FAILED_MS);
    };
    exists.then(keep, keep);
    this.#keySubjects.set(topic, check, ENTRY_LENGTH);
    return exists;
  }

  async registrations(id: number): Promise<Registration[]> {
    return listOf(await this.#get(`/schemas/ids/${id}/versions`, `schema ${id}`, "deleted=true"), registrationOf);
  }

  /** A null version is the latest. */
  async version(subject: string, version: number | null, query = ""): Promise<SubjectVersion> {
    const what = version === null ? `subject ${subject}` : `version ${version} of subject ${subject}`;
    const path = `/subjects/${segment(subject)}/versions/${version ?? "latest"}`;
    return subjectVersionOf(await this.#get(path, what, query));
  }

  /** The subject's own level, or else the global one. */
  async compatibility(subject: string): Promise<string> {
    const what = `compatibility level of ${subject}`;
    try {
      return compatibilityOf(await this.#get(`/config/${segment(subject)}`, what, "defaultToGlobal=true"));
    } catch (error) {
      // Older registries ignore defaultToGlobal.
      if (!(error instanceof RegistryClientError) || error.fault !== "missing") throw error;
      return compatibilityOf(await this.#get("/config", what));
    }
  }

  async schemaOfSubject(subject: string, version: number | null): Promise<RegisteredSchema> {
    const stored = await this.version(subject, version);
    return { schemaId: { id: stored.id }, schema: (await this.#load(stored, `/schemas/ids/${stored.id}`)).schema };
  }

  /** Concurrent calls share one request. An expired schema stays in use while the registry is unavailable. */
  schemaById(schemaId: SchemaId): Promise<RegisteredSchema> {
    const [kind, name] = "id" in schemaId ? ["ids", String(schemaId.id)] : ["guids", schemaId.guid];
    const known = this.#lookups.get(name);
    if (known !== undefined && this.#clock.monotonicMs() < known.expiresAt) return known.result;
    const keep = (forMs: number, found: Found | null = null): void => {
      const lookup = { result, found, expiresAt: this.#clock.monotonicMs() + forMs };
      this.#lookups.set(name, lookup, (found?.textLength ?? 0) + ENTRY_LENGTH);
    };
    const path = `/schemas/${kind}/${segment(name)}`;
    const result: Promise<RegisteredSchema> = this.#get(path, `schema ${name}`)
      .then((json) => this.#load(storedSchemaOf(json), path))
      .catch((error: unknown) => {
        const expired = known?.found ?? null;
        if (expired !== null && error instanceof RegistryClientError && error.fault === "unavailable") return expired;
        throw error;
      })
      .then((found) => {
        keep(FOUND_MS, found);
        return { schemaId, schema: found.schema };
      });
    keep(Infinity);
    result.catch(() => keep(FAILED_MS));
    return result;
  }

  /** If a Protobuf text leaves its message indexes open, the registry's descriptor decides. */
  async #load(stored: StoredSchema, path: string): Promise<Found> {
    const found = await this.#parse(stored);
    const layout = found.schema.indexLayout?.();
    if (layout?.isAmbiguous !== true) return found;
    const described = await this.#parse(storedSchemaOf(await this.#get(path, "descriptor", "format=serialized")));
    return described.schema.indexLayout?.().shifts === layout.shifts ? found : described;
  }

  async #parse(stored: StoredSchema): Promise<Found> {
    // Old records stay readable after the versions that their schema refers to were soft-deleted.
    const resolved = await resolveReferences(stored, ({ subject, version }) =>
      this.version(subject, version, "deleted=true"),
    );
    return { schema: this.#parsed.parse(resolved), textLength: resolved.textLength };
  }

  async #get(path: string, what: string, query = ""): Promise<unknown> {
    return bodyOf(await this.#transport(path, query), what);
  }
}

/** URLs resolve "." and ".." even when they are escaped, which would select another route. */
function segment(name: string): string {
  if (/^\.{0,2}$/.test(name)) throw new RegistryClientError("invalid", `"${name}" cannot be the name of a subject`);
  return encodeURIComponent(name.toWellFormed());
}
