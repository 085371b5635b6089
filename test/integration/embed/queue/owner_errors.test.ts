import { expect, test } from "bun:test";
import { renameSync } from "node:fs";
import { connect } from "../../../../engine/embed/index.ts";
import { newDirectory, startOwner } from "../../../support/connection/places.ts";
import { RecordingLogger } from "../../../support/store_harness.ts";

test("the errors of a shared directory name its owner, and no address", async () => {
  await using place = newDirectory();
  const owner = await startOwner(place.target);
  const logger = new RecordingLogger();
  await using db = await connect(place.target, { timeout: 1_000, logger });
  const queue = await db.queue("q");
  // Nobody can take over a directory that has been moved.
  renameSync(place.target, `${place.target}.moved`);
  owner.kill("SIGKILL");
  await owner.exited;
  const message = await queue.add(1).catch((error: Error) => error.message);
  expect(message).toMatch(/the process that owns \S+data does not respond: \S+ has been moved/);
  expect(logger.lines.join("\n")).not.toContain("directory-owner");
}, 60_000);
