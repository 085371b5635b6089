import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

test.each(["embedding.ts", "test_kit.ts", "database_api.ts", "keys_api.ts", "maintenance_api.ts"])(
  "the program %s runs; `npm run typecheck` shows that it compiles",
  (file) => {
    const root = mkdtempSync(join(tmpdir(), "millrace-promised-"));
    try {
      const ran = Bun.spawnSync([process.execPath, join(import.meta.dir, file), join(root, "data")]);
      expect({ out: ran.stdout.toString(), error: ran.stderr.toString() }).toEqual({
        out: "all as it was\n",
        error: "",
      });
    } finally {
      rmSync(root, { recursive: true, force: true });
    }
  },
  120_000,
);
