const NONE: ReadonlyMap<never, never> = new Map<never, never>();

/** A Map that takes no memory while it is empty. One that was emptied would keep hundreds of bytes. */
export class SparseMap<Key, Value> {
  #map: Map<Key, Value> | null = null;

  /** Valid until the next change. */
  get entries(): ReadonlyMap<Key, Value> {
    return this.#map ?? NONE;
  }

  get(key: Key): Value | undefined {
    return this.#map?.get(key);
  }

  set(key: Key, value: Value): void {
    (this.#map ??= new Map()).set(key, value);
  }

  delete(key: Key): void {
    if (this.#map?.delete(key) === true && this.#map.size === 0) this.#map = null;
  }
}
