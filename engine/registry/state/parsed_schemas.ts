import { BoundedCache } from "../../core/base/bounded_cache.ts";
import { DEPTH_MAX, REFERENCES_MAX } from "../formats/limits.ts";
import { parseSchema } from "../formats/parse.ts";
import { SchemaError } from "../formats/schema.ts";
import type { Schema, SchemaSource } from "../formats/schema.ts";
import type { SchemaContent } from "./model.ts";
import type { RegistryState, StoredVersion } from "./registry_state.ts";

/** The parsed form takes several times the memory of the text. */
const CACHED_TEXT_MAX = 4 * 1024 * 1024;

/**
 * ParsedSchemas: parses stored schemas on demand, and caches the recent ones.
 *
 * Owner: one shard. Errors: `parse` and `of` throw SchemaError.
 */
export class ParsedSchemas {
  readonly #state: RegistryState;
  readonly #cached = new BoundedCache<Schema, StoredVersion>(CACHED_TEXT_MAX);
  readonly #comparableTexts = new WeakMap<StoredVersion, string>();

  constructor(state: RegistryState) {
    this.#state = state;
  }

  /** Clients keep using a schema that another registry stored, even if it is not valid as a new one. */
  parse(content: SchemaContent): Schema {
    const source = this.#sourceOf(content, new Map(), 0);
    try {
      return parseSchema(source);
    } catch (error) {
      if (!(error instanceof SchemaError) || source.type !== "AVRO") throw error;
      const schema = parseSchema({ ...source, isStored: true });
      const [stored] = this.#state.withText(schema.text);
      if (stored === undefined) throw error;
      return schema;
    }
  }

  of(stored: StoredVersion): Schema {
    const cached = this.#cached.get(stored);
    if (cached !== undefined) return cached;
    const schema = parseSchema({ ...this.#sourceOf(stored, new Map(), 0), isStored: true });
    this.#cached.set(stored, schema, weightOf(stored));
    return schema;
  }

  /** For a schema that does not parse, as may happen after a takeover, this is its stored text. */
  comparableTextOf(stored: StoredVersion): string {
    let text = this.#comparableTexts.get(stored);
    if (text !== undefined) return text;
    try {
      text = this.of(stored).comparableText();
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error;
    }
    if (text === undefined || text === stored.text) text = stored.text; // an equal text is not kept twice
    this.#comparableTexts.set(stored, text);
    return text;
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

export function missingReference(subject: string, version: number): SchemaError {
  return new SchemaError(`the referenced version ${version} of subject '${subject}' does not exist: register it first`);
}

/** A parsed schema holds what it references, which is estimated here. */
function weightOf({ references, text }: StoredVersion): number {
  return 256 + text.length + 16 * 1024 * references.length;
}
