/** The servers of suites/streams.ts. The two that store anything fsync before they acknowledge. */
import { join } from "node:path";
import { keepInCache } from "../../test/support/programs/obtained.ts";
import { startPeer } from "../../test/support/programs/peer.ts";
import { freePort, mustFetch } from "../../test/support/programs/process.ts";
import { bundledEntry, startMillrace } from "../load/targets.ts";

export const RUST_VERSION = "0.1.5";
const START_MS_MAX = 600_000;

export type Side = "millrace" | "rust" | "empty";

export interface StreamServer extends AsyncDisposable {
  readonly port: number;
  readonly pid: number;
}

/** Of a stream's URL on both. */
export const PATH = "/streams/bench";

let entry: string | undefined;

/** Builds what a start must not wait for. Resolves to the Rust server's executable. */
export async function prepareServers(): Promise<string> {
  entry ??= bundledEntry();
  const folder = await keepInCache(`durable-streams-rust-${RUST_VERSION}`, async (root) => {
    const install = ["cargo", "install", "durable-streams", "--version", RUST_VERSION, "--locked", "--root", root];
    await mustFetch(install, { timeoutMs: 1_200_000 });
  });
  return join(folder, "bin/durable-streams-server");
}

export async function startServer(side: Side, dir: string): Promise<StreamServer> {
  const executable = await prepareServers();
  const port = freePort();
  if (side === "millrace") {
    const settings = { flush: "commit", dirRoot: null, properties: {}, environment: {}, bunArguments: [] } as const;
    const { pid, stop } = await startMillrace({ ...settings, dir, entry: entry!, flags: ["--http-port", `${port}`] });
    return { port, pid, [Symbol.asyncDispose]: stop };
  }
  const command =
    side === "rust"
      ? [executable, "--port", `${port}`, "--data-dir", dir]
      : [process.execPath, join(import.meta.dir, "empty_handler.ts"), `${port}`];
  const program = await startPeer(`the ${side} server`, command, {
    untilReady: (started) => started.waitFor(/listening/, START_MS_MAX),
  });
  return { port, pid: program.pid, [Symbol.asyncDispose]: async () => void (await program.stop(START_MS_MAX)) };
}
