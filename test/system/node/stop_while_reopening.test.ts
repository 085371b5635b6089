/** A single node reopens its data when a second one joins. It is in service by then, so a signal stops it cleanly. */
import { afterAll, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { CLEAN_SHUTDOWN_FILE } from "../../../engine/storage/directory/clean_shutdown.ts";
import { Nodes } from "../../support/node/nodes.ts";
import { until } from "../../support/programs/until.ts";

const nodes = new Nodes(["broker,controller", "broker"]);
afterAll(() => nodes.remove());

test("SIGTERM during the reopening ends with the clean shutdown marker and exit code 0", async () => {
  const first = nodes.node(1);
  const second = nodes.node(2);
  await first.start();
  second.start().catch(() => {}); // its controller may be gone before it is ready
  await until("the reopening", () => first.log.includes("reopens its data"));
  await first.stop();
  expect(existsSync(join(first.dir, CLEAN_SHUTDOWN_FILE))).toBe(true);
}, 300_000);
