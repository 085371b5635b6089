/** Talks to a Java program that serves Request.java's lines. One JVM serves a whole run, so its clients stay warm. */
import { UsageError } from "../../core/model/errors.ts";
import { pause } from "../../io/clock.ts";
import { JAVA_SOURCES } from "./java_sources.mjs";
import type { ChildProgram, ProcessHost } from "./process_host.ts";

const POLL_MS = 2;
const OUTPUT_SHOWN = 2_000;

export interface JavaOptions {
  readonly host: ProcessHost;
  /** The path of the main class's source. */
  readonly main: string;
  /** Sources other than those in jvm/, by their path below the root of the packages. */
  readonly sources?: Readonly<Record<string, string>>;
  /** The folder of Kafka's jars. */
  readonly libs: string;
  readonly heapGib: number;
  readonly replyMsMax: number;
}

/** The first request starts the JVM, and abandoning the host ends it. */
export class JavaDriver {
  readonly #options: JavaOptions;
  #jvm: ChildProgram | null = null;
  #requests = 0;

  constructor(options: JavaOptions) {
    this.#options = options;
  }

  /** Empty before the first request. */
  get pids(): number[] {
    return this.#jvm === null ? [] : [this.#jvm.pid];
  }

  /** Sends a verb and its KEY=VALUE pairs, and resolves to the reply. */
  async ask(...words: readonly string[]): Promise<string> {
    const jvm = (this.#jvm ??= this.#start());
    const pattern = new RegExp(`^reply ${this.#requests++} (.*?)\r?\n`, "m");
    const deadlineMs = performance.now() + this.#options.replyMsMax;
    jvm.write(`${words.join("\t")}\n`);
    for (;;) {
      const reply = pattern.exec(jvm.output);
      if (reply !== null) return reply[1]!;
      if (jvm.hasExited || performance.now() > deadlineMs) {
        const output = jvm.output.replaceAll(/^reply .*\n/gm, "").slice(-OUTPUT_SHOWN);
        throw new UsageError(`the Java client ${jvm.hasExited ? "exited" : "did not reply"}: ${output.trim()}`);
      }
      await pause(POLL_MS);
    }
  }

  #start(): ChildProgram {
    const { heapGib, host, libs, main, sources } = this.#options;
    // Java's source launcher finds other classes only below the same root.
    const root = host.newDirectory("java");
    for (const [path, text] of Object.entries({ ...JAVA_SOURCES, ...sources })) host.writeFile(`${root}/${path}`, text);
    const flags = [`-Xms${heapGib}G`, `-Xmx${heapGib}G`, "-XX:-UsePerfData", "-cp", `${libs}/*`];
    return host.start(["java", ...flags, `${root}/${main}`], "pipe");
  }
}
