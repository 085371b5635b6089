/** The README and the pages of docs/, and a folder in which their commands run as in a fresh clone. */
import { mkdirSync, mkdtempSync, readFileSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasProgram, Program, run } from "../programs/process.ts";

export const ROOT = join(import.meta.dir, "../../..");
/** Like all timeouts here, this only guards against hangs. */
const READY_TIMEOUT_MS = 180_000;
export const PAGE_TIMEOUT_MS = 900_000;
/** `timeout` also kills the child processes of a block, which a signal to the shell would not. */
const SHELL = ["timeout", "240", "/bin/sh", "-e", "-c"];

const MISSING = ["node", "npm", "npx", "timeout"].filter((name) => !hasProgram(name));
/** The reason to skip the tests, or null if a page's commands can run on this machine. */
export const WHY_NOT = MISSING.length === 0 ? null : `no ${MISSING.join(", ")}`;

export interface Block {
  readonly text: string;
  /** Whether the `STOP` comment precedes the block. */
  readonly isAfterStop: boolean;
}

const STOP = "<!-- test: stop the broker -->";

export function readPage(path: string): string {
  return readFileSync(join(ROOT, path), "utf8");
}

export function blocksOf(page: string, language: string): Block[] {
  const blocks = page.matchAll(/^(<!-- .* -->\n\n)?```(\w+)\n([^]*?)^```$/gm);
  return [...blocks]
    .filter((match) => match[2] === language)
    .map((match) => ({ text: match[3]!, isAfterStop: match[1]?.trim() === STOP }));
}

/** Creates a folder that mimics a fresh clone, without the checkout's local state. */
export function makeClone(): string {
  const folder = mkdtempSync(join(tmpdir(), "millrace-docs-"));
  for (const name of ["package.json", "engine", "native"]) symlinkSync(join(ROOT, name), join(folder, name));
  // The symlink lets programs import "millrace". npx leaves nothing in the user's cache.
  mkdirSync(join(folder, "program/node_modules"), { recursive: true });
  symlinkSync(ROOT, join(folder, "program/node_modules/millrace"));
  return folder;
}

/** Keeps npm and npx within a folder of `makeClone`. */
export function npmEnv(folder: string): Record<string, string> {
  return { npm_config_cache: join(folder, "npm"), npm_config_update_notifier: "false" };
}

/** Redirects a block to `port`, because the default port may be in use. */
export function onPort(text: string, port: string): string {
  const address = `--bootstrap-server 127.0.0.1:${port}`;
  return text
    .replaceAll(/npx millrace (produce|consume|topics|groups|configs)/g, `npx millrace $1 ${address}`)
    .replaceAll("127.0.0.1:9092", `127.0.0.1:${port}`);
}

/**
 * Runs a page's `sh` blocks in order. `npm start` runs in the background until the `STOP` comment.
 * Returns the output of each block, keyed by the block's last line.
 */
export async function runPage(path: string, folder: string): Promise<ReadonlyMap<string, string>> {
  const env = npmEnv(folder);
  const outputs = new Map<string, string>();
  let broker: Program | null = null;
  let port = "";
  for (const { text, isAfterStop } of blocksOf(readPage(path), "sh")) {
    if (isAfterStop && broker !== null) {
      if ((await broker.stop()) !== 0) throw new Error(`the broker did not stop cleanly:\n${broker.output}`);
      broker = null;
    }
    if (text.startsWith("npm start")) {
      const [, ...given] = text.trim().split(" -- ");
      const more = given.flatMap((args) => args.split(" "));
      broker = Program.start(["npm", "start", "--", ...more, "--port", "0"], { cwd: folder, env });
      port = (await broker.waitFor(/ready on 127\.0\.0\.1:(\d+)/, READY_TIMEOUT_MS))[1]!;
      outputs.set(text.trim(), broker.output);
      continue;
    }
    if (text.startsWith("kcat") && !hasProgram("kcat")) {
      console.error(`skipped: a block of ${path}: no kcat on this machine`);
      continue;
    }
    const result = await run([...SHELL, onPort(text, port)], { cwd: folder, env });
    if (result.code !== 0 || result.stderr.includes("millrace:")) {
      throw new Error(
        `${path}: exit code ${result.code}\n${text}\n${result.stdout}\n${result.stderr}\n${broker?.output}`,
      );
    }
    outputs.set(text.trim().split("\n").at(-1)!, result.stdout);
  }
  await broker?.stop();
  return outputs;
}
