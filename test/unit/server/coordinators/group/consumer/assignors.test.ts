/** The assignors, by what they promise: everything is assigned, evenly, and little moves. */
import { describe, expect, test } from "bun:test";
import type { Uuid } from "../../../../../../engine/core/base/uuid.ts";
import type { Assignor, AssignorMember, GroupAssignment } from "../../../../../../engine/server/coordinators/group/consumer/assignor.ts";
import { ASSIGNORS } from "../../../../../../engine/server/coordinators/group/consumer/assignors.ts";
import { NO_PARTITIONS, countPartitions, partitionsFrom } from "../../../../../../engine/server/coordinators/group/consumer/partitions.ts";
import type { Partitions } from "../../../../../../engine/server/coordinators/group/consumer/partitions.ts";
import { Chance } from "../../../../../support/chance.ts";
import { numberedId } from "../../../../../support/images.ts";

const uniform = ASSIGNORS.get("uniform")!;
const range = ASSIGNORS.get("range")!;

interface Wish {
  readonly topics: readonly string[];
  readonly instanceId?: string;
}

/** Topics by name with so many partitions, members by id with what they want. */
class Table {
  readonly topics: Map<string, number>;
  readonly members = new Map<string, Wish>();
  assignment: GroupAssignment = new Map();

  constructor(topics: Record<string, number>, members: Record<string, Wish>) {
    this.topics = new Map(Object.entries(topics));
    for (const [memberId, wish] of Object.entries(members)) this.members.set(memberId, wish);
  }

  assign(assignor: Assignor): Record<string, Record<string, number[]>> {
    const members = new Map<string, AssignorMember>();
    for (const [memberId, { instanceId, topics }] of this.members) {
      const assigned = this.assignment.get(memberId) ?? NO_PARTITIONS;
      const ids = new Set(topics.filter((name) => this.topics.has(name)).map(idOf));
      members.set(memberId, { memberId, instanceId: instanceId ?? null, topics: ids, assigned });
    }
    const wishes = [...members.values()].map(({ topics }) => [...topics].sort().join());
    const counts = new Map([...this.topics].map(([name, count]) => [idOf(name), count]));
    this.assignment = assignor({
      members,
      isHomogeneous: new Set(wishes).size <= 1,
      partitionCount: (id) => counts.get(id)!,
    });
    return this.shown();
  }

  shown(): Record<string, Record<string, number[]>> {
    const names = new Map([...this.topics.keys()].map((name) => [idOf(name), name]));
    return Object.fromEntries([...this.assignment].map(([memberId, partitions]) => [
      memberId,
      Object.fromEntries([...partitions].map(([id, numbers]) => [names.get(id), [...numbers].sort((a, b) => a - b)])),
    ]));
  }

  /** Each partition of a wanted topic once, with somebody who wants it; nothing else. */
  checkValid(): void {
    const given: string[] = [];
    for (const [memberId, partitions] of this.assignment) {
      const wanted = new Set(this.members.get(memberId)!.topics.map(idOf));
      for (const [id, numbers] of partitions) {
        expect(wanted.has(id)).toBe(true);
        for (const partition of numbers) given.push(`${id}:${partition}`);
      }
    }
    const names = new Set([...this.members.values()].flatMap(({ topics }) => topics));
    const all = [...this.topics].filter(([name]) => names.has(name))
      .flatMap(([name, count]) => Array.from({ length: count }, (_, index) => `${idOf(name)}:${index}`));
    expect(given.sort()).toEqual(all.sort());
    expect([...this.assignment.keys()].sort()).toEqual([...this.members.keys()].sort());
  }

  loads(): number[] {
    return [...this.assignment.values()].map(countPartitions);
  }

  /** Nobody has two more than another who could have taken one of them. */
  checkBalanced(): void {
    for (const [memberId, partitions] of this.assignment) {
      for (const [otherId, others] of this.assignment) {
        if (countPartitions(partitions) - countPartitions(others) < 2) continue;
        const wanted = new Set(this.members.get(otherId)!.topics.map(idOf));
        const movable = [...partitions.keys()].filter((id) => wanted.has(id));
        expect([memberId, otherId, movable]).toEqual([memberId, otherId, []]);
      }
    }
  }
}

function idOf(name: string): Uuid {
  return numberedId([...name].reduce((sum, letter) => sum * 31 + letter.charCodeAt(0), 7) % 1_000_000);
}

/** How many partitions have another owner than before, of those that had one who is still there. */
function moves(before: GroupAssignment, after: GroupAssignment): number {
  let count = 0;
  for (const [memberId, partitions] of before) {
    const now = after.get(memberId);
    if (now === undefined) continue;
    for (const [id, numbers] of partitions) {
      for (const partition of numbers) if (now.get(id)?.has(partition) !== true) count++;
    }
  }
  return count;
}

const same = (topics: string[], count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`m${index}`, { topics }]));

describe("uniform, where all want the same", () => {
  test("spreads evenly", () => {
    const table = new Table({ a: 7, b: 4 }, same(["a", "b"], 4));
    table.assign(uniform);
    table.checkValid();
    expect(table.loads().sort()).toEqual([2, 3, 3, 3]);
  });

  test("moves no more than it must when one comes, and nothing when one goes", () => {
    const table = new Table({ a: 12 }, same(["a"], 3));
    table.assign(uniform);
    const three = table.assignment;
    table.members.set("m3", { topics: ["a"] });
    table.assign(uniform);
    expect(table.loads()).toEqual([3, 3, 3, 3]);
    expect(moves(three, table.assignment)).toBe(3);
    const four = table.assignment;
    table.members.delete("m1");
    table.assign(uniform);
    expect(moves(four, table.assignment)).toBe(0);
    expect(table.loads()).toEqual([4, 4, 4]);
  });

  test("leaves members alone that nothing changed for: the very same object", () => {
    const table = new Table({ a: 4 }, same(["a"], 2));
    table.assign(uniform);
    const before = table.assignment.get("m0");
    table.assign(uniform);
    expect(table.assignment.get("m0")).toBe(before!);
  });

  test("a topic that went takes its partitions with it; one that grew gives to those with least", () => {
    const table = new Table({ a: 3, b: 3 }, same(["a", "b"], 3));
    table.assign(uniform);
    table.topics.delete("b");
    table.assign(uniform);
    table.checkValid();
    expect(table.loads()).toEqual([1, 1, 1]);
    table.topics.set("a", 5);
    const before = table.assignment;
    table.assign(uniform);
    expect(moves(before, table.assignment)).toBe(0);
    expect(table.loads().sort()).toEqual([1, 2, 2]);
  });

  test("more members than partitions: some have none", () => {
    const table = new Table({ a: 2 }, same(["a"], 5));
    table.assign(uniform);
    table.checkValid();
    expect(table.loads().sort()).toEqual([0, 0, 0, 1, 1]);
  });

  test("no topics, no members", () => {
    expect(new Table({}, same(["absent"], 2)).assign(uniform)).toEqual({ m0: {}, m1: {} });
    expect(new Table({ a: 1 }, {}).assign(uniform)).toEqual({});
  });
});

test("what was assigned twice, or is not there, is assigned once", () => {
  for (const topics of [["a"], ["a", "b"]]) {
    const table = new Table({ a: 3, b: 1 }, { x: { topics }, y: { topics: ["a"] } });
    table.assignment = new Map([
      ["x", new Map([[idOf("a"), new Set([0, 1, 9])]])],
      ["y", new Map([[idOf("a"), new Set([1, 2])], [numberedId(9), new Set([0])]])],
    ]);
    table.assign(uniform);
    table.checkValid();
  }
});

describe("uniform, where wishes differ", () => {
  test("a topic that one member wants alone is its own, and counts", () => {
    const table = new Table({ a: 4, b: 4 }, { x: { topics: ["a", "b"] }, y: { topics: ["b"] } });
    const shown = table.assign(uniform);
    table.checkValid();
    expect(shown["x"]).toEqual({ a: [0, 1, 2, 3] });
    expect(shown["y"]).toEqual({ b: [0, 1, 2, 3] });
  });

  test("members who begin late are given from those who have most", () => {
    const table = new Table({ a: 6, b: 6 }, { x: { topics: ["a", "b"] } });
    table.assign(uniform);
    table.members.set("y", { topics: ["b"] });
    const before = table.assignment;
    table.assign(uniform);
    table.checkValid();
    expect(table.loads()).toEqual([6, 6]);
    expect(moves(before, table.assignment)).toBe(6);
  });

  test("chains of overlapping wishes are evened out", () => {
    const table = new Table({ a: 9, b: 9, c: 9 }, {
      x: { topics: ["a", "b"] }, y: { topics: ["b", "c"] }, z: { topics: ["c"] }, w: { topics: ["a"] },
    });
    table.assign(uniform);
    table.checkValid();
    table.checkBalanced();
  });
});

describe("range", () => {
  test("cuts topics of the same size at the same places", () => {
    const shown = new Table({ a: 5, b: 5 }, same(["a", "b"], 2)).assign(range);
    expect(shown).toEqual({ m0: { a: [0, 1, 2], b: [0, 1, 2] }, m1: { a: [3, 4], b: [3, 4] } });
  });

  test("does so for members with other wishes, each topic among its subscribers", () => {
    const table = new Table({ a: 4, b: 3 }, { x: { topics: ["a"] }, y: { topics: ["a", "b"] }, z: { topics: ["b"] } });
    expect(table.assign(range)).toEqual({ x: { a: [0, 1] }, y: { a: [2, 3], b: [0, 1] }, z: { b: [2] } });
  });

  test("more members than partitions: the first have one each", () => {
    expect(new Table({ a: 2 }, same(["a"], 3)).assign(range)).toEqual({ m0: { a: [0] }, m1: { a: [1] }, m2: {} });
  });

  test("static members come first, and keep their runs under new member ids", () => {
    const table = new Table({ a: 3 }, {
      m2: { topics: ["a"] },
      m9: { topics: ["a"], instanceId: "i1" },
      m8: { topics: ["a"], instanceId: "i2" },
    });
    expect(table.assign(range)).toEqual({ m9: { a: [0] }, m8: { a: [1] }, m2: { a: [2] } });
    table.members.delete("m9");
    table.members.set("m0", { topics: ["a"], instanceId: "i1" });
    expect(table.assign(range)).toEqual({ m0: { a: [0] }, m8: { a: [1] }, m2: { a: [2] } });
  });
});

describe("whatever happens", () => {
  const names = ["a", "b", "c", "d", "e"];

  /** A table that lives: members and topics come, change and go. */
  function walk(seed: number, alike: boolean, look: (table: Table, before: GroupAssignment) => void): void {
    const { below, is, one } = new Chance(seed);
    const table = new Table({}, {});
    const wish = (): Wish => ({ topics: alike ? names : names.filter(() => is(0.5)) });
    let next = 0;
    for (let step = 0; step < 25; step++) {
      switch (one(["come", "come", "go", "topic", "change", "replace"])) {
        case "come":
          table.members.set(`m${next++}`, is(0.3) ? { ...wish(), instanceId: `i${next}` } : wish());
          break;
        case "go":
          if (table.members.size > 1) table.members.delete(one([...table.members.keys()]));
          break;
        case "topic": {
          const name = one(names);
          const count = table.topics.get(name) ?? 0;
          if (is(0.2)) table.topics.delete(name);
          else table.topics.set(name, count + 1 + below(8));
          break;
        }
        case "change":
          if (table.members.size > 0) table.members.set(one([...table.members.keys()]), wish());
          break;
        case "replace": {
          // A static member comes back under another id, with what it had.
          const found = [...table.members].find(([, { instanceId }]) => instanceId !== undefined);
          if (found === undefined) break;
          const memberId = `m${next++}`;
          const kept: Partitions = table.assignment.get(found[0]) ?? NO_PARTITIONS;
          table.members.delete(found[0]);
          table.members.set(memberId, found[1]);
          table.assignment = new Map([...table.assignment, [memberId, kept]]);
          break;
        }
      }
      const before = new Map([...table.assignment].filter(([memberId]) => table.members.has(memberId)));
      // A topic that went and came again is another one.
      const there = new Set([...table.topics.keys()].map(idOf));
      for (const [memberId, partitions] of before) {
        before.set(memberId, new Map([...partitions].filter(([id]) => there.has(id))));
      }
      table.assignment = before;
      look(table, before);
    }
  }

  test("uniform is valid and even, and moves only what it must, where all want the same", () => {
    for (let seed = 1; seed <= 80; seed++) {
      walk(seed, true, (table, before) => {
        table.assign(uniform);
        if (table.members.size === 0) return;
        table.checkValid();
        const loads = table.loads();
        expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(1);
        // What must move: what each has above the share that it may keep; the larger shares go to whom they fit.
        const total = loads.reduce((sum, load) => sum + load, 0);
        const share = Math.floor(total / loads.length);
        let extras = total % loads.length;
        let least = 0;
        for (const load of [...before.values()].map(countPartitions)) {
          const quota = share + (load > share && extras > 0 ? 1 : 0);
          if (quota > share) extras--;
          least += Math.max(0, load - quota);
        }
        expect(moves(before, table.assignment)).toBe(least);
      });
    }
  });

  test("uniform is valid, balanced and settles where wishes differ", () => {
    for (let seed = 1; seed <= 80; seed++) {
      walk(seed, false, (table) => {
        table.assign(uniform);
        table.checkValid();
        table.checkBalanced();
        const settled = table.assignment;
        table.assign(uniform);
        expect(moves(settled, table.assignment)).toBe(0);
      });
    }
  });

  test("range is valid, in runs, and says the same again", () => {
    for (let seed = 1; seed <= 40; seed++) {
      walk(seed, seed % 2 === 0, (table) => {
        const shown = table.assign(range);
        table.checkValid();
        for (const numbers of Object.values(shown).flatMap((topics) => Object.values(topics))) {
          expect(numbers.at(-1)! - numbers[0]!).toBe(numbers.length - 1);
        }
        expect(table.assign(range)).toEqual(shown);
      });
    }
  });

  test("a thousand members and ten thousand partitions take no time to speak of", () => {
    const topics = Object.fromEntries(Array.from({ length: 100 }, (_, index) => [`t${index}`, 100]));
    const members = same(Object.keys(topics), 1000);
    const table = new Table(topics, members);
    table.assign(uniform);
    expect(new Set(table.loads())).toEqual(new Set([10]));
    table.members.set("late", { topics: Object.keys(topics).slice(0, 50) });
    table.assign(uniform);
    table.checkBalanced();
    expect(partitionsFrom([])).toEqual(new Map());
  });
});
