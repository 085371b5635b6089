import { afterEach, beforeEach, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { keepInCache } from "../../support/programs/obtained.ts";

const before = process.env["XDG_CACHE_HOME"];
let root: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "millrace-cache-"));
  process.env["XDG_CACHE_HOME"] = root;
});

afterEach(() => {
  if (before === undefined) delete process.env["XDG_CACHE_HOME"];
  else process.env["XDG_CACHE_HOME"] = before;
  rmSync(root, { recursive: true, force: true });
});

const kept = () => readdirSync(join(root, "millrace-foreign"));

test("two that make the same folder at once do not disturb each other", async () => {
  const both = Promise.withResolvers<void>();
  let begun = 0;
  const make = async (folder: string) => {
    writeFileSync(join(folder, "first"), "");
    if (++begun === 2) both.resolve();
    await both.promise;
    expect(existsSync(join(folder, "first"))).toBe(true);
    writeFileSync(join(folder, "second"), "");
  };
  const [one, other] = await Promise.all([keepInCache("suite", make), keepInCache("suite", make)]);
  expect(other).toBe(one);
  expect(readdirSync(one).toSorted()).toEqual(["first", "second"]);
  expect(kept()).toEqual(["suite"]);
});

test("what failed or was killed leaves nothing", async () => {
  // No process has this PID.
  mkdirSync(join(root, "millrace-foreign", "unfinished-suite-99999999-x"), { recursive: true });
  const failed = keepInCache("suite", async () => {
    throw new Error("no network");
  });
  expect(await failed.catch((error: Error) => error.message)).toBe("no network");
  expect(kept()).toEqual([]);
});
