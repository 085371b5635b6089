/** Resolves a schema's references, and parses the result. */
import { sha256 } from "../../../io/crypto/sha256.ts";
import { DEPTH_MAX, REFERENCES_MAX } from "../../../registry/formats/limits.ts";
import type * as Parsing from "../../../registry/formats/parse.ts";
import { SchemaError } from "../../../registry/formats/schema.ts";
import type { Schema, SchemaSource } from "../../../registry/formats/schema.ts";
import { BoundedCache } from "../../../core/base/bounded_cache.ts";
import type { SchemaReference, StoredSchema } from "./responses.ts";
import { RegistryClientError } from "./transport.ts";

/** The text of one schema with its references, and of all schemas in a cache. */
export const TEXT_LENGTH_MAX = 16 * 1024 * 1024;
/** What a cache charges for an entry besides its text. */
export const ENTRY_LENGTH = 4 * 1024;

interface Hashed {
  readonly source: SchemaSource;
  /** Covers the text of the schema and of all its references. */
  readonly hash: string;
}

export interface ResolvedSchema extends Hashed {
  readonly textLength: number;
}

/** Fetches each reference once. Throws RegistryClientError. */
export async function resolveReferences(
  root: StoredSchema,
  lookUp: (reference: SchemaReference) => Promise<StoredSchema>,
): Promise<ResolvedSchema> {
  /** Null while the schema's own references are being resolved. */
  const known = new Map<string, Hashed | null>();
  let textLength = 0;
  const resolve = async ({ references, text, type }: StoredSchema, depth: number): Promise<Hashed> => {
    textLength += text.length;
    if (depth > DEPTH_MAX || known.size > REFERENCES_MAX || textLength > TEXT_LENGTH_MAX) {
      const limits = `${REFERENCES_MAX} schemas, ${DEPTH_MAX} levels or ${TEXT_LENGTH_MAX} characters`;
      throw new RegistryClientError("invalid", `the schema's references exceed ${limits}`);
    }
    const resolved: (Hashed & { readonly name: string })[] = [];
    for (const reference of references) {
      const key = `version ${reference.version} of ${reference.subject}`;
      if (known.get(key) === null) throw new RegistryClientError("invalid", `${key} refers to itself`);
      if (!known.has(key)) known.set(key, null).set(key, await resolve(await lookUp(reference), depth + 1));
      resolved.push({ ...known.get(key)!, name: reference.name });
    }
    return {
      source: { type, text, references: resolved.map(({ name, source }) => ({ name, source })) },
      hash: sha256(JSON.stringify([type, text, resolved.map(({ hash, name }) => [name, hash])])),
    };
  };
  return { ...(await resolve(root, 0)), textLength };
}

/** Parsed schemas by content. Users can share it, because only a caller who has a schema's text finds its entry. */
export class SchemaCache {
  readonly #cache = new BoundedCache<Schema | SchemaError>(TEXT_LENGTH_MAX);

  /** Throws RegistryClientError. */
  parse({ hash, source, textLength }: ResolvedSchema): Schema {
    const result = this.#cache.get(hash) ?? parsedOrError(source);
    this.#cache.set(hash, result, textLength + ENTRY_LENGTH);
    if (result instanceof SchemaError)
      throw new RegistryClientError("invalid", `the schema is invalid: ${result.message}`);
    return result;
  }
}

function parsedOrError(source: SchemaSource): Schema | SchemaError {
  try {
    return (require("../../../registry/formats/parse.ts") as typeof Parsing).parseSchema({ ...source, isStored: true });
  } catch (error) {
    if (error instanceof SchemaError) return error;
    throw error;
  }
}
