import { assert } from "../../../../core/base/assert.ts";

/**
 * Members by weight, the lightest first; of equals, the one with the smaller index. A binary heap over member
 * indexes; only the first member's weight may change, and `settleFirst` then moves it to its place.
 */
export class MemberHeap {
  readonly #members: number[];
  readonly #weightOf: (member: number) => number;

  constructor(members: readonly number[], weightOf: (member: number) => number) {
    this.#weightOf = weightOf;
    // Sorted is a heap already.
    this.#members = [...members].sort((one, other) => weightOf(one) - weightOf(other) || one - other);
  }

  get size(): number {
    return this.#members.length;
  }

  first(): number {
    assert(this.#members.length > 0, "the first of no members");
    return this.#members[0]!;
  }

  removeFirst(): void {
    const last = this.#members.pop();
    assert(last !== undefined, "the first of no members");
    if (this.#members.length === 0) return;
    this.#members[0] = last;
    this.settleFirst();
  }

  add(member: number): void {
    const members = this.#members;
    let at = members.push(member) - 1;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!this.#isBefore(members[at]!, members[parent]!)) return;
      [members[at], members[parent]] = [members[parent]!, members[at]!];
      at = parent;
    }
  }

  /** The first member became heavier. */
  settleFirst(): void {
    const members = this.#members;
    let at = 0;
    for (;;) {
      let lightest = at;
      for (const child of [2 * at + 1, 2 * at + 2]) {
        if (child < members.length && this.#isBefore(members[child]!, members[lightest]!)) lightest = child;
      }
      if (lightest === at) return;
      [members[at], members[lightest]] = [members[lightest]!, members[at]!];
      at = lightest;
    }
  }

  #isBefore(one: number, other: number): boolean {
    const difference = this.#weightOf(one) - this.#weightOf(other);
    return difference !== 0 ? difference < 0 : one < other;
  }
}
