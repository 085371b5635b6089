import type { AddressBits } from "../../core/model/cidr.ts";

/** A map with CIDR ranges as keys. Finding those that contain an address takes one lookup per prefix length in use. */
export class RangeMap<Value> {
  readonly #values = new Map<AddressBits, Value>();
  /** How many keys have each length. */
  readonly #lengths = new Map<number, number>();

  get size(): number {
    return this.#values.size;
  }

  get(range: AddressBits): Value | undefined {
    return this.#values.get(range);
  }

  set(range: AddressBits, value: Value): void {
    if (!this.#values.has(range)) this.#count(range.length, 1);
    this.#values.set(range, value);
  }

  delete(range: AddressBits): void {
    if (this.#values.delete(range)) this.#count(range.length, -1);
  }

  containing(address: AddressBits): Value[] {
    const found: Value[] = [];
    for (const length of this.#lengths.keys()) {
      const value = length > address.length ? undefined : this.#values.get(address.slice(0, length));
      if (value !== undefined) found.push(value);
    }
    return found;
  }

  #count(length: number, change: number): void {
    const count = (this.#lengths.get(length) ?? 0) + change;
    if (count === 0) this.#lengths.delete(length);
    else this.#lengths.set(length, count);
  }
}
