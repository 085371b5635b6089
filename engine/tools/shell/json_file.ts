import { isJsonObject } from "../../core/base/json_object.ts";
import { UsageError } from "../../core/model/errors.ts";
import { readTextFile } from "./text_file.ts";

/** A JSON file in the format of Kafka's tools: `{"version": 1, LIST: [...]}`. Invalid content throws UsageError. */
export class JsonFile {
  readonly #flag: string;
  readonly #path: string;
  readonly #jsonIn: (text: string) => string;

  /** `jsonIn` extracts the JSON from any surrounding text, and throws if there is none. */
  constructor(flag: string, path: string, jsonIn: (text: string) => string = (text) => text) {
    this.#jsonIn = jsonIn;
    this.#flag = flag;
    this.#path = path;
  }

  /** Returns the items of the named list. Error messages show `example` as the expected format. */
  items(list: string, example: string): readonly Readonly<Record<string, unknown>>[] {
    let value: unknown;
    try {
      value = JSON.parse(this.#jsonIn(readTextFile(this.#flag, this.#path)));
    } catch (error) {
      throw error instanceof UsageError ? error : this.error((error as Error).message);
    }
    const { [list]: items, version = 1 } = isJsonObject(value) ? value : {};
    if (version !== 1) throw this.error(`version ${JSON.stringify(version)} is not known: write version 1`);
    if (!Array.isArray(items) || !items.every(isJsonObject)) throw this.error(`write it as ${example}`);
    if (items.length === 0) throw this.error(`"${list}" is empty: write it as ${example}`);
    return items;
  }

  error(why: string): UsageError {
    return new UsageError(`--${this.#flag} ${this.#path}: ${why}`);
  }
}

export function isWhole(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

/** Returns the items that duplicate an earlier one. */
export function repeated<Item>(items: readonly Item[]): Item[] {
  const seen = new Set<Item>();
  return items.filter((item) => seen.size === seen.add(item).size);
}
