/** Formatting of an error as a single line. */
import { expect, test } from "bun:test";
import { errorLine } from "../../../engine/tools/shell/error_line.ts";
import { DiskFault, UsageError } from "../../../engine/core/model/errors.ts";

test.each([
  ["ENOSPC", "no space for /srv/log/x: the disk is full. Free space and restart"],
  ["EDQUOT", "no space for /srv/log/x: a quota is used up. Raise it and start again"],
  ["EACCES", "not allowed to use /srv/log/x: check the owner and mode of it and of the directories above"],
  ["EIO", "write /srv/log/x: EIO"],
])("%s of a disk says what to do", (code, line) => {
  expect(errorLine(new DiskFault("write", "/srv/log/x", code))).toBe(line);
});

test("what would move the cursor is shown as text", () => {
  expect(errorLine(new UsageError("no \u001b[2J"))).toBe("no \\x1b[2J");
});
