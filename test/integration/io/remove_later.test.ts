import { expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DescriptorPool } from "../../../engine/io/system/disk_descriptors.ts";
import { NodeDisk } from "../../../engine/io/system/disk_node.ts";
import { loadNative } from "../../../native/native.ts";

test("removeLater resolves only after the close that frees the file's blocks", async () => {
  const folder = fs.mkdtempSync(join(tmpdir(), "millrace-remove-"));
  const disk = new NodeDisk({ native: loadNative(), descriptors: new DescriptorPool(4), readOnly: false });
  const file = disk.file(join(folder, "segment"));
  file.create();
  file.write([new Uint8Array(4_096)], 0);
  const { close } = fs;
  let isClosed = false;
  const closeSlowly = (fd: number, done: fs.NoParamCallback) => {
    setTimeout(() => close(fd, (error) => ((isClosed = true), done(error))), 100);
  };
  const slowClose = spyOn(fs, "close").mockImplementationOnce(closeSlowly as unknown as typeof close);
  try {
    await file.removeLater();
    expect(isClosed).toBe(true);
  } finally {
    slowClose.mockRestore();
    fs.rmSync(folder, { recursive: true });
  }
});
