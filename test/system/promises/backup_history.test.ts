/** The histories in a release's backups decide whether `--keep` may delete them. `golden_cluster.ts` makes them. */
import { describe, expect, test } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { millrace, printed } from "../../support/cli/harness.ts";
import { createTopic } from "./contents.ts";
import { releasesSince, unpacked, withClient } from "./unpacked.ts";

interface Manifest {
  readonly metadata: { readonly history: { readonly committed: { endOffset: number }[] } };
}

/** Makes a backup claim committed metadata that no later one has. */
function lengthenHistory(path: string): void {
  const manifest = JSON.parse(readFileSync(path, "utf8").split("\n")[1]!) as Manifest;
  manifest.metadata.history.committed.at(-1)!.endOffset += 1_000_000;
  const json = JSON.stringify(manifest);
  writeFileSync(path, `${Bun.SHA256.hash(json, "hex")}\n${json}\n`);
}

describe.each(releasesSince(4))("backups of %s", (release) => {
  const golden = unpacked(release, "backups");

  test("are deleted only by a node that continues their history", async () => {
    const manifests = join(golden.dir, "manifests");
    const restored = join(golden.root, "restored");
    await printed(["restore", golden.dir, restored]);
    // A restored directory has no history until it is served.
    await withClient(restored, (client) => createTopic(client, "later", 1));
    lengthenHistory(join(manifests, "1.manifest"));
    const { code, error } = await millrace(["backup", restored, golden.dir, "--keep", "1"]);
    expect(code).toBe(0);
    expect(error).toContain("lacks data of backup 1:");
    expect(readdirSync(manifests).sort()).toEqual(["1.manifest", "3.manifest"]);
  }, 300_000);
});
