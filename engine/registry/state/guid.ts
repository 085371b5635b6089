/** A GUID is an MD5 of the content. Java clients compute it themselves, so the hashed bytes are Confluent's. */
import { SetMap } from "../../core/base/set_map.ts";
import { md5 } from "../../io/crypto/old_hashes.ts";
import { uuidText } from "../formats/text_forms.ts";
import { RULE_DEFAULTS, fieldsOf, rulesOf } from "./contracts.ts";
import type { SchemaContent } from "./model.ts";

const PRESENT = "\x01";
const CHARACTERS_PER_STEP = 128 * 1024;
const CHARACTERS_PER_HASH = 1024;

const guids = new WeakMap<SchemaContent, string>();

export function guidOf(content: SchemaContent): string {
  if (!guids.has(content)) {
    guids.set(content, uuidText(content.md5 === undefined ? md5(hashed(content)) : Buffer.from(content.md5, "base64")));
  }
  return guids.get(content)!;
}

function hashed(content: SchemaContent): Uint8Array | string {
  const contract = contractText(content);
  if (content.references.length === 0) return content.text + contract;
  const references = content.references.flatMap(({ name, subject, version }) => [
    Buffer.from(name + subject),
    Uint8Array.of(version >> 24, version >> 16, version >> 8, version),
  ]);
  return Buffer.concat([Buffer.from(content.text), ...references, Buffer.from(contract)]);
}

function contractText({ metadata, ruleSet }: SchemaContent): string {
  const values: unknown[] = [];
  if (metadata !== undefined)
    values.push(PRESENT, ...["tags", "properties", "sensitive"].map((name) => fieldsOf(metadata)[name]));
  if (ruleSet !== undefined) {
    values.push(PRESENT);
    for (const rule of rulesOf({ ruleSet })) {
      const names = ["name", "doc", "kind", "mode", "type", "tags", "params", "expr", "onSuccess", "onFailure"];
      values.push(...names.map((name) => rule[name] ?? RULE_DEFAULTS[name]), rule["disabled"] === true ? PRESENT : "");
    }
    values.push(fieldsOf(ruleSet)["enableAt"]);
  }
  return values.map(flattened).join("");
}

/** Sets and maps are hashed in sorted order. */
function flattened(value: unknown): string {
  if (typeof value !== "object" || value === null) return String(value ?? "");
  if (Array.isArray(value)) return [...new Set(value.map(flattened))].sort().join("");
  return Object.keys(value)
    .sort()
    .map((name) => name + flattened(fieldsOf(value)[name]))
    .join("");
}

/** Hashes its items only once a GUID is looked up, so that loading stays fast. */
export class GuidIndex<Item extends SchemaContent> {
  readonly #unhashed = new Set<Item>();
  readonly #byGuid = new SetMap<string, Item>();

  get isComplete(): boolean {
    return this.#unhashed.size === 0;
  }

  add(item: Item): void {
    this.#unhashed.add(item);
  }

  delete(item: Item): void {
    if (!this.#unhashed.delete(item)) this.#byGuid.delete(guidOf(item), item);
  }

  hashSome(): void {
    let left = CHARACTERS_PER_STEP;
    for (const item of this.#unhashed) {
      this.#unhashed.delete(item);
      this.#byGuid.add(guidOf(item), item);
      if ((left -= item.text.length + CHARACTERS_PER_HASH) < 0) return;
    }
  }

  get(guid: string): ReadonlySet<Item> {
    return this.#byGuid.get(guid);
  }
}
