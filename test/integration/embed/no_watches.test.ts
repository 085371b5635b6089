import { expect, spyOn, test } from "bun:test";
import { openLog } from "../../../engine/embed/index.ts";
import { scratchDirectory } from "../../../engine/io/system/disk_scratch.ts";
import { OpenWatches } from "../../../engine/io/system/open_watches.ts";

test("a log that no broker serves takes none of the user's inotify descriptors", async () => {
  using scratch = scratchDirectory();
  using add = spyOn(OpenWatches.prototype, "add");
  await using log = await openLog({ dir: scratch.path, topic: "t", flush: "os" });
  for (let count = 0; count < 4; count++) await log.append({ value: new Uint8Array(256 * 1024) });
  expect(await Array.fromAsync(log.read())).toHaveLength(4);
  expect(add).not.toHaveBeenCalled();
});
