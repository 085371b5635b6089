/** An invalid timestamp is a usage error, not a search without a result. */
import { afterAll, expect, test } from "bun:test";
import { openLog } from "../../../engine/embed/index.ts";
import { codeOf, newFolder, removeFolders } from "./folders.ts";

afterAll(removeFolders);

test("a search by a date that does not exist is refused", async () => {
  await using log = await openLog({ dir: newFolder(), topic: "t", flush: "os" });
  await log.append({ value: "x" });
  expect(await codeOf(log.offsetForTimestamp(Date.parse("2026-13-01")))).toBe("USAGE");
});
