import { SetMap } from "../../core/base/set_map.ts";
import { contentKeyOf } from "./model.ts";
import type { SchemaContent, SubjectVersion } from "./model.ts";

/**
 * ContentIndex: groups the versions that have the same id and content, so that no lookup visits all the subjects that
 * share a schema.
 *
 * Invariant: no group is empty, and each is in both maps.
 */
export class ContentIndex<Version extends SubjectVersion> {
  /** An id has several groups only if another registry gave it to several schemas, or while its mark changes. */
  readonly #byId = new SetMap<number, Set<Version>>();
  /** By text, and then by `contentKeyOf`. */
  readonly #byText = new Map<string, SetMap<string, Set<Version>>>();

  hasText(text: string): boolean {
    return this.#byText.has(text);
  }

  /** One version for each content that the id stands for. */
  ofId(id: number): Version[] {
    return Array.from(this.#byId.get(id), firstOf);
  }

  /** One version for each id that has this content. */
  *ofContent(content: SchemaContent): Generator<Version, void, undefined> {
    for (const group of this.#byText.get(content.text)?.get(contentKeyOf(content)) ?? []) yield firstOf(group);
  }

  add(version: Version): void {
    const { id, mapEntries, text } = version;
    const key = contentKeyOf(version);
    for (const group of this.#byId.get(id)) {
      const first = firstOf(group);
      const isSame = first.text === text && first.mapEntries === mapEntries && contentKeyOf(first) === key;
      if (isSame) return void group.add(version);
    }
    const group = new Set([version]);
    const ofText = this.#byText.get(text) ?? new SetMap<string, Set<Version>>();
    this.#byId.add(id, group);
    ofText.add(key, group);
    this.#byText.set(text, ofText);
  }

  delete(version: Version): void {
    const { id, text } = version;
    for (const group of this.#byId.get(id)) {
      if (!group.delete(version) || group.size > 0) continue;
      const ofText = this.#byText.get(text)!;
      this.#byId.delete(id, group);
      ofText.delete(contentKeyOf(version), group);
      if (ofText.isEmpty) this.#byText.delete(text);
    }
  }
}

function firstOf<Item>(items: ReadonlySet<Item>): Item {
  return items.values().next().value!;
}
