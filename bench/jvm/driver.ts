/** Talks to a Java program that serves Request.java's lines. One JVM serves a whole run, so its clients stay warm. */
import { Program } from "../../test/support/programs/process.ts";

/** Sends a verb and its KEY=VALUE pairs, and resolves to the reply. The first call starts the JVM. */
export type AskJvm = (...words: readonly string[]) => Promise<string>;

export interface JvmOptions {
  readonly source: string;
  /** The folder of Kafka's jars. */
  readonly libs: string;
  readonly heapGib: number;
  readonly replyMsMax: number;
}

export function jvmDriver({ heapGib, libs, replyMsMax, source }: JvmOptions): AskJvm {
  const command = ["java", `-Xms${heapGib}G`, `-Xmx${heapGib}G`, "-XX:-UsePerfData", "-cp", `${libs}/*`, source];
  let jvm: Program | undefined;
  let requests = 0;
  return async (...words) => {
    jvm ??= Program.start(command, { stdin: "pipe" });
    jvm.write(`${words.join("\t")}\n`);
    return (await jvm.waitFor(new RegExp(`^reply ${requests++} (.*)\n`, "m"), replyMsMax))[1]!;
  };
}
