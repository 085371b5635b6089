/** Task assignments are balanced and as sticky as balance allows, with standbys in other processes. */
import { describe, expect, test } from "bun:test";
import { assignSticky } from "../../../../../../engine/server/coordinators/group/streams/assign_sticky.ts";
import type {
  SubtopologyTasks,
  TaskMember,
} from "../../../../../../engine/server/coordinators/group/streams/assign_sticky.ts";
import { NO_TASKS, listTasks } from "../../../../../../engine/server/coordinators/group/streams/tasks.ts";
import type { Tasks, TasksByKind } from "../../../../../../engine/server/coordinators/group/streams/tasks.ts";
import { Chance } from "../../../../../support/chance.ts";

const shown = (tasks: Tasks): string =>
  listTasks(tasks)
    .flatMap(({ partitions, subtopologyId }) => partitions.map((one) => `${subtopologyId}_${one}`))
    .join(" ");
const countOf = (tasks: Tasks): number => [...tasks.values()].reduce((sum, { size }) => sum + size, 0);
const stateful = (subtopologyId: string, taskCount: number): SubtopologyTasks => ({
  subtopologyId,
  taskCount,
  isStateful: true,
});

/** Creates members named "process/thread", with `former` as their previous assignment. */
function members(names: readonly string[], former: ReadonlyMap<string, TasksByKind> = new Map()): TaskMember[] {
  return names.map((memberId) => ({
    memberId,
    processId: memberId.split("/")[0]!,
    tasks: former.get(memberId) ?? NO_TASKS,
  }));
}

describe("active tasks", () => {
  const tasks = [stateful("0", 4), stateful("1", 4)];

  test("begin in ranges, and go by halves to who comes later", () => {
    const alone = assignSticky(members(["a/1"]), tasks, 0);
    expect(shown(alone.get("a/1")!.active)).toBe("0_0 0_1 0_2 0_3 1_0 1_1 1_2 1_3");
    const both = assignSticky(members(["a/1", "b/1"], alone), tasks, 0);
    // Tasks with the same partition number stay on the same member.
    expect(shown(both.get("a/1")!.active)).toBe("0_0 0_1 1_0 1_1");
    expect(shown(both.get("b/1")!.active)).toBe("0_2 0_3 1_2 1_3");
    const again = assignSticky(members(["b/1", "a/1"], both), tasks, 0);
    expect([...again.values()].map(({ active }) => shown(active)).sort()).toEqual(
      [...both.values()].map(({ active }) => shown(active)).sort(),
    );
  });

  test("go to whoever kept a copy of their state", () => {
    const before = assignSticky(members(["a/1", "b/1", "c/1"]), [stateful("0", 6)], 1);
    expect([...before.values()].map(({ active, standby }) => `${shown(active)}, copies ${shown(standby)}`)).toEqual([
      "0_0 0_3, copies 0_2 0_5",
      "0_1 0_4, copies 0_0 0_3",
      "0_2 0_5, copies 0_1 0_4",
    ]);
    const after = assignSticky(members(["a/1", "b/1"], before), [stateful("0", 6)], 1);
    expect(shown(after.get("a/1")!.active)).toBe("0_0 0_2 0_3");
  });
});

test("a standby is never where the task is: one process alone has none", () => {
  const alone = assignSticky(members(["a/1", "a/2"]), [stateful("0", 6)], 1);
  expect([...alone.values()].map(({ standby }) => countOf(standby))).toEqual([0, 0]);
  const stateless = assignSticky(members(["a/1", "b/1"]), [{ subtopologyId: "0", taskCount: 6, isStateful: false }], 1);
  expect([...stateless.values()].map(({ standby }) => countOf(standby))).toEqual([0, 0]);
});

test("nobody: no tasks", () => expect(assignSticky([], [stateful("0", 3)], 1).size).toBe(0));

test("whoever comes and goes: all is assigned once, evenly, and few tasks move", () => {
  const chance = new Chance(7);
  const between = (least: number, most: number) => least + chance.below(most - least + 1);
  for (let scenario = 0; scenario < 60; scenario++) {
    const tasks = Array.from({ length: between(1, 4) }, (_, index) => stateful(String(index), between(1, 12)));
    const total = tasks.reduce((sum, { taskCount }) => sum + taskCount, 0);
    const replicas = between(0, 2);
    let present = ["a/1"];
    let former: ReadonlyMap<string, TasksByKind> = new Map();
    for (let step = 0; step < 8; step++) {
      const coming = `${"abcde"[between(0, 4)]}/${between(1, 3)}`;
      const others = present.filter((one) => one !== coming);
      present = others.length === present.length || others.length === 0 ? [...others, coming] : others;
      const assignment = assignSticky(members(present, former), tasks, replicas);
      const active = [...assignment.values()].map((one) => countOf(one.active));
      expect(active.reduce((sum, one) => sum + one, 0)).toBe(total);
      // The assignor balances load across processes, whose threads share it.
      const processes = Map.groupBy(assignment, ([memberId]) => memberId.split("/")[0]!);
      const copies = new Map<string, number>();
      for (const [process, threads] of processes) {
        const seen = threads
          .flatMap(([, one]) => [one.active, one.standby].flatMap((part) => shown(part).split(" ")))
          .filter((task) => task !== "");
        expect([process, new Set(seen).size]).toEqual([process, seen.length]);
        for (const task of seen) copies.set(task, (copies.get(task) ?? 0) + 1);
      }
      expect([...copies.values()].every((count) => count === Math.min(1 + replicas, processes.size))).toBe(true);
      // With unequal thread counts, processes and threads cannot always both be balanced.
      if (replicas === 0) expect(Math.max(...active) - Math.min(...active)).toBeLessThanOrEqual(2);
      if (replicas === 0 && Math.max(...active) - Math.min(...active) <= 1) {
        for (const [memberId, { active: kept }] of assignSticky(members(present, assignment), tasks, 0)) {
          expect(shown(kept)).toBe(shown(assignment.get(memberId)!.active));
        }
      }
      former = assignment;
    }
  }
});
