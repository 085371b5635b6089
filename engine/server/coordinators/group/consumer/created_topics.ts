/** A regex that has missed more names than this is matched against all topics again. */
const NAMES_MAX = 10_000;

/** The names of the topics that were created lately, so that a regex need only be matched against those. */
export class CreatedTopics {
  /** Oldest first. `version` is the offset of the metadata image that brought the topics. */
  readonly #creations: { readonly version: number; readonly names: readonly string[] }[] = [];
  #nameCount = 0;
  /** Every topic that was created after this version is here. */
  #completeAfter: number;

  constructor(version: number) {
    this.#completeAfter = version;
  }

  /** Of the last image with new topics. At the start any topic may be new. */
  get version(): number {
    return this.#creations.at(-1)?.version ?? this.#completeAfter;
  }

  add(version: number, names: readonly string[]): void {
    if (names.length === 0) return;
    this.#creations.push({ version, names });
    this.#nameCount += names.length;
    while (this.#nameCount > NAMES_MAX) {
      const oldest = this.#creations.shift()!;
      this.#nameCount -= oldest.names.length;
      this.#completeAfter = oldest.version;
    }
  }

  /** Null if they are no longer all known. Some may have been deleted since. */
  since(version: number): string[] | null {
    if (version < this.#completeAfter) return null;
    const first = this.#creations.findLastIndex((creation) => creation.version <= version) + 1;
    return this.#creations.slice(first).flatMap(({ names }) => names);
  }
}
