import { expect, test } from "bun:test";
import { tmpdir } from "node:os";
import { diskWarnings, mountOf, mountText } from "../../../../engine/tools/bench/disk_facts.ts";
import { openWorkspace } from "../../../../engine/tools/bench/workspace.ts";

const MOUNTS = String.raw`20 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda rw
21 20 8:1 / /data rw - ext4 /dev/sda1 rw
22 21 8:2 / /data rw shared:2 master:1 - xfs /dev/sda2 rw
23 20 0:5 / /my\040files rw - tmpfs tmpfs rw
`;

test.each([
  ["/database", "ext4 on /dev/vda"],
  ["/data", "xfs on /dev/sda2"],
  ["/my files/x", "tmpfs"],
])("%s is on the innermost and latest mount", (path, text) => {
  expect(mountText(mountOf(path, MOUNTS))).toBe(text);
});

test("only a file system in memory gets a warning", () => {
  expect(diskWarnings(mountOf("/my files", MOUNTS))).toEqual([expect.stringContaining("fsync means nothing")]);
  expect([diskWarnings(mountOf("/data", MOUNTS)), diskWarnings(mountOf("/data", ""))]).toEqual([[], []]);
});

test("a directory with too little space is refused", () => {
  expect(() => openWorkspace(tmpdir(), 2 ** 60)).toThrow(/free, and this benchmark needs .*--dir/);
});
