/** A tiered topic "t" on a real broker, through the command line. */
import { millrace, printed } from "../cli/harness.ts";
import { eventually } from "../node/nodes.ts";

export const SOON = [
  "remote.log.manager.task.interval.ms=200",
  "rlmm.config.remote.log.metadata.topic.num.partitions=5",
].flatMap((each) => ["--set", each]);

export const linesOf = (from: number, count: number) =>
  Array.from({ length: count }, (_, at) => `${from + at} `.padEnd(1000, "x"));

export class TieredTopic {
  readonly #at: string[];

  constructor({ address }: { readonly address: string }) {
    this.#at = ["-b", address, "--topic", "t"];
  }

  async create(): Promise<this> {
    const configs = [
      "remote.storage.enable=true",
      "segment.bytes=1048576",
      "local.retention.bytes=1",
      "file.delete.delay.ms=0",
    ];
    await printed(["topics", ...this.#at, "--create", ...configs.flatMap((each) => ["--config", each])]);
    return this;
  }

  async produce(lines: readonly string[]): Promise<void> {
    // `printed` is unsuitable here, because the command reports retries on stderr.
    const { code, error } = await millrace(["produce", ...this.#at], `${lines.join("\n")}\n`);
    if (code !== 0) throw new Error(error);
  }

  async consume(): Promise<string[]> {
    return (await printed(["consume", ...this.#at, "--from-beginning", "--exit-at-end"])).split("\n").slice(0, -1);
  }

  async offset(time: string): Promise<number> {
    return Number((await printed(["get-offsets", ...this.#at, "--time", time])).trim().split(":")[2]);
  }

  untilLocalFrom(offset: number): Promise<number> {
    return eventually(
      () => this.offset("earliest-local"),
      (start) => start >= offset,
    );
  }

  async delete(): Promise<void> {
    await printed(["topics", ...this.#at, "--delete"]);
  }
}
