/** A task changes its role on a member without being closed in between. */
import { expect, test } from "bun:test";
import {
  MemberState,
  newStreamsMember,
} from "../../../../../../engine/server/coordinators/group/streams/streams_member.ts";
import { reconcileTasks } from "../../../../../../engine/server/coordinators/group/streams/streams_reconcile.ts";
import {
  TASK_KINDS,
  byKind,
  listTasks,
  tasksFrom,
} from "../../../../../../engine/server/coordinators/group/streams/tasks.ts";
import type {
  OwnedTasks,
  ReportedTasks,
  TaskKind,
} from "../../../../../../engine/server/coordinators/group/streams/tasks.ts";

/** The partitions of one subtopology. */
type Roles = Partial<Record<TaskKind, number[]>>;

const { STABLE, UNRELEASED_TASKS, UNREVOKED_TASKS } = MemberState;

const listed = (roles: Roles): ReportedTasks =>
  byKind((kind) => (roles[kind] === undefined ? [] : [{ subtopologyId: "0", partitions: roles[kind] }]));
const rolesOf = (owned: OwnedTasks): Roles =>
  Object.fromEntries(TASK_KINDS.flatMap((kind) => listTasks(owned[kind]).map(({ partitions }) => [kind, partitions])));

/** Returns the state, the assigned tasks and the tasks to revoke after one step. */
function step(owned: Roles, target: Roles, blocked?: TaskKind): [number, Roles, Roles] {
  const reported = listed(owned);
  const assigned = byKind(
    (kind) => new Map(reported[kind].map(({ partitions }) => ["0", new Map(partitions.map((one) => [one, 0]))])),
  );
  const member = reconcileTasks(
    { ...newStreamsMember("m1"), epoch: 1, assigned },
    {
      targetEpoch: 2,
      target: byKind((kind) => tasksFrom(listed(target)[kind])),
      isFree: (kind) => kind !== blocked,
      reported,
    },
  );
  return [member.state, rolesOf(member.assigned), rolesOf(member.revoking)];
}

test.each(["standby", "warmup"])("a %s stays until it becomes active", (kind) => {
  const replica = { [kind]: [0] };
  expect(step(replica, { active: [0] })).toEqual([STABLE, { active: [0] }, {}]);
  expect(step(replica, { active: [0] }, "active")).toEqual([UNRELEASED_TASKS, replica, {}]);
  expect(step({ ...replica, active: [1] }, { active: [0] })).toEqual([UNREVOKED_TASKS, replica, { active: [1] }]);
});

test("an active task becomes a standby in the step that revokes it", () => {
  expect(step({ active: [0] }, { standby: [0, 1] })).toEqual([UNREVOKED_TASKS, { standby: [0] }, { active: [0] }]);
  expect(step({ active: [0] }, { standby: [0] }, "standby")).toEqual([UNREVOKED_TASKS, {}, { active: [0] }]);
});

test("a warm-up task becomes a standby without a revocation", () => {
  expect(step({ warmup: [0] }, { standby: [0] })).toEqual([STABLE, { standby: [0] }, {}]);
});
