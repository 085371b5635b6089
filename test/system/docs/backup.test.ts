/** Runs the drill of docs/operate/backup-and-restore.md. */
import { afterAll, describe, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { Program } from "../../support/programs/process.ts";
import { PAGE_TIMEOUT_MS, WHY_NOT, makeClone, runPage } from "../../support/docs/pages.ts";

if (WHY_NOT !== null)
  console.error(`skipped: the commands of docs/operate/backup-and-restore.md: ${WHY_NOT} on this machine`);

describe.skipIf(WHY_NOT !== null)("docs/operate/backup-and-restore.md", () => {
  const folder = makeClone();
  afterAll(async () => {
    await Program.killAll();
    rmSync(folder, { recursive: true, force: true });
  });

  test(
    "backs up a running broker, and goes back to before a mistake",
    async () => {
      const outputs = await runPage("docs/operate/backup-and-restore.md", folder);
      expect(outputs.get("npx millrace backup --verify backups")).toMatch(/^1 .* sound\n2 .* sound$/m);
      expect(outputs.get("npx millrace check --strict restored")).toEndWith("restored: no problems\n");
      expect(outputs.get("npx millrace consume --topic orders --from-beginning --exit-at-end")).toBe("paid\nshipped\n");
    },
    PAGE_TIMEOUT_MS,
  );
});
