import { BoundedCache } from "../../core/base/bounded_cache.ts";
import { DEPTH_MAX, REFERENCES_MAX } from "../formats/limits.ts";
import { parseSchema } from "../formats/parse.ts";
import { SchemaError, orError } from "../formats/schema.ts";
import type { IndexLayout, Schema, SchemaSource } from "../formats/schema.ts";
import type { SchemaContent } from "./model.ts";
import type { RegistryState, StoredVersion } from "./registry_state.ts";
import { sha256 } from "../../io/crypto/sha256.ts";

/** The parsed form takes several times the memory of the text. */
const CACHED_TEXT_MAX = 4 * 1024 * 1024;
const NO_SHIFTS: IndexLayout = { shifts: "", isAmbiguous: false, form: "text" };

/** Unlike other parse errors, it ends when the version is registered, so nothing that follows from it is cached. */
class MissingReferenceError extends SchemaError {}

/**
 * ParsedSchemas: parses stored schemas on demand, and caches the recent ones.
 *
 * Owner: one shard. Errors: `parse` and `of` throw SchemaError.
 */
export class ParsedSchemas {
  readonly #state: RegistryState;
  readonly #cached = new BoundedCache<Schema, SchemaContent>(CACHED_TEXT_MAX);
  readonly #fingerprints = new WeakMap<StoredVersion, string>();
  readonly #layouts = new WeakMap<StoredVersion, IndexLayout>();

  constructor(state: RegistryState) {
    this.#state = state;
  }

  parse(content: SchemaContent, isStored: boolean): Schema {
    return parseSchema({ ...this.#sourceOf(content, new Map(), 0), isStored });
  }

  layoutOf(stored: StoredVersion): IndexLayout {
    if (stored.type !== "PROTOBUF") return NO_SHIFTS;
    const layout = this.#layouts.get(stored) ?? orError(() => this.of(stored).indexLayout!());
    if (layout instanceof MissingReferenceError) return NO_SHIFTS;
    this.#layouts.set(stored, layout instanceof SchemaError ? NO_SHIFTS : layout);
    return this.#layouts.get(stored)!;
  }

  of(stored: SchemaContent): Schema {
    const cached = this.#cached.get(stored);
    if (cached !== undefined) return cached;
    const schema = parseSchema({
      ...this.#sourceOf(stored, new Map(), 0),
      isStored: true,
      mapEntries: stored.mapEntries ?? "declared",
    });
    this.#cached.set(stored, schema, weightOf(stored));
    return schema;
  }

  /** See `fingerprintOf`. A schema that does not parse, as may happen after a takeover, has that of its stored text. */
  fingerprint(stored: StoredVersion): string {
    if (!this.#fingerprints.has(stored)) {
      const schema = orError(() => this.of(stored));
      if (schema instanceof MissingReferenceError) return sha256(stored.text);
      this.#fingerprints.set(stored, schema instanceof SchemaError ? sha256(stored.text) : fingerprintOf(schema));
    }
    return this.#fingerprints.get(stored)!;
  }

  /** `seen` holds null for a version whose references are being resolved. */
  #sourceOf(content: SchemaContent, seen: Map<StoredVersion, SchemaSource | null>, depth: number): SchemaSource {
    if (depth > DEPTH_MAX) throw new SchemaError(`references nest deeper than ${DEPTH_MAX} levels`);
    const references = content.references.map(({ name, subject, version }) => {
      const stored = this.#state.version(subject, version);
      if (stored === undefined) throw missingReference(subject, version);
      if (stored.type !== content.type) {
        throw new SchemaError(`the reference ${name} is ${stored.type}, not ${content.type}`);
      }
      if (!seen.has(stored)) {
        if (seen.size >= REFERENCES_MAX) throw new SchemaError(`it references more than ${REFERENCES_MAX} schemas`);
        seen.set(stored, null).set(stored, this.#sourceOf(stored, seen, depth + 1));
      }
      const source = seen.get(stored);
      if (source == null) throw new SchemaError(`the references of subject '${subject}' form a cycle`);
      return { name, source };
    });
    return { type: content.type, text: content.text, references };
  }
}

/** The same for equivalent schemas. One that is too large to normalize is equivalent only to itself. */
export function fingerprintOf(schema: Schema): string {
  const text = orError(() => schema.comparableText());
  return sha256(text instanceof SchemaError ? schema.text : text);
}

export function missingReference(subject: string, version: number): SchemaError {
  return new MissingReferenceError(
    `the referenced version ${version} of subject '${subject}' does not exist: register it first`,
  );
}

/** A parsed schema holds what it references, which is estimated here. */
function weightOf({ references, text }: SchemaContent): number {
  return 256 + text.length + 16 * 1024 * references.length;
}
