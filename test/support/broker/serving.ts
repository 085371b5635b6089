/** `millrace serve` as a process, for the tests of one file. */
import { afterAll, afterEach } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Subprocess } from "bun";
import { until } from "./harness.ts";
import { SERVER_ENTRY } from "../programs/server_entry.ts";

export class Serving {
  readonly process: Subprocess<"ignore", "pipe", "pipe">;
  out = "";
  error = "";

  constructor(args: readonly string[]) {
    this.process = Bun.spawn([process.execPath, SERVER_ENTRY, "serve", ...args], {
      stdin: "ignore",
      stdout: "pipe",
      stderr: "pipe",
    });
    void this.#follow(this.process.stdout, (text) => (this.out += text));
    void this.#follow(this.process.stderr, (text) => (this.error += text));
  }

  async #follow(stream: ReadableStream<Uint8Array>, add: (text: string) => void): Promise<void> {
    const decoder = new TextDecoder();
    for await (const chunk of stream) add(decoder.decode(chunk, { stream: true }));
  }

  async ready(): Promise<number> {
    await until(() => /ready on .*\n.*\n/.test(this.out) || this.process.exitCode !== null, "ready");
    return Number(/127\.0\.0\.1:(\d+)/.exec(this.out)?.[1]);
  }

  /** Exit code, after the output has been read to its end. */
  async end(): Promise<number> {
    const code = await this.process.exited;
    await Bun.sleep(0);
    return code;
  }

  /** The JSON log lines that are complete so far. */
  get logged(): readonly Record<string, unknown>[] {
    const lines = this.error.split("\n").slice(0, -1);
    return lines.map((line) => JSON.parse(line) as Record<string, unknown>);
  }
}

export interface ServingWorld {
  /** The directory that holds everything the tests create. */
  readonly root: string;
  /** Returns the path of a directory that does not exist yet. */
  newFolder(): string;
  serve(...args: readonly string[]): Serving;
}

/** The processes that `serve` starts are killed after each test. */
export function servingWorld(): ServingWorld {
  const root = mkdtempSync(join(tmpdir(), "millrace-serve-"));
  const started: Serving[] = [];
  let folders = 0;
  afterEach(() => {
    for (const serving of started.splice(0)) serving.process.kill("SIGKILL");
  });
  afterAll(() => rmSync(root, { recursive: true, force: true }));
  return {
    root,
    newFolder: () => join(root, `data-${folders++}`),
    serve(...args) {
      const serving = new Serving(args);
      started.push(serving);
      return serving;
    },
  };
}
