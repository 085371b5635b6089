/** Starts a third-party server, and retries a failed start. Millrace itself is never started this way. */
import { Program } from "./process.ts";
import type { StartOptions } from "./process.ts";
import { PEER_START, retry } from "./retry.ts";

export interface PeerOptions extends StartOptions {
  /** Rejects if the server does not come up. */
  readonly untilReady: (program: Program) => Promise<unknown>;
  /** If given, a start is retried only when the server's output matches. */
  readonly transientFailure?: RegExp;
}

export function startPeer(name: string, command: readonly string[], options: PeerOptions): Promise<Program> {
  let output = "";
  const isTransient = (): boolean => options.transientFailure?.test(output) ?? true;
  return retry(`start of ${name}`, { ...PEER_START, isTransient }, async () => {
    const program = Program.start(command, options);
    try {
      await options.untilReady(program);
      return program;
    } catch (error) {
      await program.kill();
      output = program.output;
      throw error;
    }
  });
}
