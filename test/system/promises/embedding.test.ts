import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

test.each([
  ["b466281", "embedding.ts"],
  ["4e6a637", "test_kit.ts"],
  ["ca4ec91c", "database_api.ts"],
  ["95c8e38c", "keys_api.ts"],
  ["6b3b8b87", "maintenance_api.ts"],
])(
  "a program written for %s runs; `npm run typecheck` shows that it compiles",
  (_release, file) => {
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
