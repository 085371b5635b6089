/** The targets of `connect`. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { testBroker } from "../../../engine/embed/testing/index.ts";

export interface Place extends AsyncDisposable {
  readonly target: string;
}

export function newDirectory(): Place {
  const root = mkdtempSync(join(tmpdir(), "millrace-connect-"));
  return { target: join(root, "data"), [Symbol.asyncDispose]: async () => rmSync(root, { recursive: true }) };
}

/** Resolves when the process has connected. */
export async function startOwner(dir: string) {
  const owner = Bun.spawn([process.execPath, join(import.meta.dir, "owner.ts"), dir], {
    stdin: "pipe",
    stderr: "inherit",
  });
  if ((await owner.stdout.getReader().read()).done) throw new Error("the owner has ended");
  return owner;
}

export async function ownedDirectory(): Promise<Place> {
  const directory = newDirectory();
  const owner = await startOwner(directory.target);
  return {
    target: directory.target,
    async [Symbol.asyncDispose]() {
      await owner.stdin.end();
      await owner.exited;
      await directory[Symbol.asyncDispose]();
    },
  };
}

export async function nodes(brokers: number, properties = {}) {
  const kit = await testBroker({ brokers, properties });
  return { kit, target: `kafka://${kit.bootstrapServers}`, [Symbol.asyncDispose]: () => kit.close() };
}

/** Like `nodes`, with all their data directories below `dir`. */
export async function nodesIn(brokers: number, properties = {}) {
  const dir = mkdtempSync(join(tmpdir(), "millrace-nodes-"));
  const before = process.env["TMPDIR"];
  process.env["TMPDIR"] = dir;
  const started = await nodes(brokers, properties).finally(() => {
    if (before === undefined) delete process.env["TMPDIR"];
    else process.env["TMPDIR"] = before;
  });
  const close = () => started.kit.close().then(() => rmSync(dir, { recursive: true }));
  return { ...started, dir, [Symbol.asyncDispose]: close };
}
