import { afterAll, expect, test } from "bun:test";
import { mustRun } from "../../../support/programs/process.ts";
import { newFolder, removeFolders } from "./helpers.ts";

afterAll(removeFolders);

test("a long-lived reader and live backups agree with the model, beside compaction and retention", async () => {
  const program = require.resolve("../../../support/programs/shrinking_log.mjs");
  const { stdout } = await mustRun([process.execPath, program, newFolder(), "1", "1500"], { timeoutMs: 280_000 });
  expect(stdout).toBe("5 backups agree\n");
}, 300_000);
