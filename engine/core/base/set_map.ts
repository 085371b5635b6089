const NONE: ReadonlySet<never> = new Set();

/** A set of values for each key. A key without values takes no memory. */
export class SetMap<Key, Value> {
  readonly #sets = new Map<Key, Set<Value>>();

  get isEmpty(): boolean {
    return this.#sets.size === 0;
  }

  get(key: Key): ReadonlySet<Value> {
    return this.#sets.get(key) ?? NONE;
  }

  add(key: Key, value: Value): void {
    const values = this.#sets.get(key);
    if (values === undefined) this.#sets.set(key, new Set([value]));
    else values.add(value);
  }

  delete(key: Key, value: Value): void {
    const values = this.#sets.get(key);
    values?.delete(value);
    if (values?.size === 0) this.#sets.delete(key);
  }
}
