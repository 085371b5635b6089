import { afterAll, afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import type { Mock } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startPeer } from "../support/programs/peer.ts";
import type { Program } from "../support/programs/process.ts";

const cwd = mkdtempSync(join(tmpdir(), "millrace-peer-"));
let reported: Mock<typeof console.error>;
beforeEach(() => {
  reported = spyOn(console, "error").mockImplementation(() => {});
});
afterEach(() => reported.mockRestore());
afterAll(() => rmSync(cwd, { recursive: true }));

function start(script: string): Promise<Program> {
  const untilReady = (program: Program): Promise<unknown> => program.waitFor(/ready/, 60_000);
  return startPeer("a peer", ["sh", "-c", script], { cwd, untilReady, transientFailure: /busy/ });
}

test("a transient failure is retried and reported", async () => {
  await (
    await start("if [ -e tried ]; then echo ready; else touch tried; echo busy; fi")
  ).exited;
  expect(reported.mock.calls).toEqual([[expect.stringMatching(/^retried: start of a peer/)]]);
});

test.each([
  ["busy", 1],
  ["corrupt", 0],
])("a peer that always says %s fails after %d retries", async (word, retries) => {
  await expect(start(`echo ${word}`)).rejects.toThrow("ended early");
  expect(reported).toHaveBeenCalledTimes(retries);
});
