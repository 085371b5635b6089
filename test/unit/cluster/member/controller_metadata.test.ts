/** The controller's own file system decides whether two topics may differ only by case. */
import { expect, test } from "bun:test";
import { ControllerMetadata } from "../../../../engine/cluster/member/controller_metadata.ts";
import type { ControllerRole } from "../../../../engine/cluster/member/controller_role.ts";
import type { PlanContext, Steps } from "../../../../engine/cluster/metadata/plans/plan.ts";
import { errorName } from "../../../../engine/core/model/error_code.ts";
import { planContext } from "../../../support/images.ts";
import { DATA_DIR, simulatedDisk } from "../../../support/log_harness.ts";
import { ignoringCase } from "../../../support/simulated/disk_ignoring_case.ts";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { createTopics, openStore, topic } from "../../../support/store_harness.ts";
import { wholePlan } from "../../../support/whole_plans.ts";

test.each([
  ["ignores", ignoringCase, "INVALID_TOPIC_EXCEPTION"],
  ["respects", (disk: SimulatedDisk) => disk, "NONE"],
])("a controller whose file system %s case", async (_, view, ofTwin) => {
  const disk = view(simulatedDisk());
  const store = await openStore({ disk });
  await createTopics(store, topic("Orders"));
  const request = (plan: (context: PlanContext) => Steps) => ({
    ...wholePlan(plan(planContext(store.image))),
    failure: null,
  });
  const role = { active: { request } } as unknown as ControllerRole;
  const metadata = new ControllerMetadata(store, role, store, { dir: DATA_DIR, disk });
  const requests = ["orders", "new", "NEW"].map((name) => topic(name));
  const results = await metadata.createTopics(requests, { validateOnly: false });
  expect(results.map(({ errorCode }) => errorName(errorCode))).toEqual([ofTwin, "NONE", ofTwin]);
  await store.close();
});
