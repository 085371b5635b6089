import type { NewMessage } from "./message_api.ts";
import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { partitionNumber, shortText } from "./form_values.ts";
import type { PartInput } from "./part_input.ts";
import { field, select } from "./parts.ts";
import { call, knownSession } from "./server.ts";

const TYPING_MS = 300;
const TOPIC_BYTES_MAX = 249;
const PARTITIONER_HINT =
  "Use the partitioner of the topic's producers. Otherwise the key goes to another partition, " +
  "where a tombstone deletes nothing. Many Python, Go and JavaScript clients are built on librdkafka.";

type Parts = Readonly<Record<"key" | "value", PartInput>>;

/** The fields of the produce dialog that say where a message goes. It tells the parts about the topic's subjects. */
export class ProduceTarget {
  readonly content: Child;
  readonly #topic: HTMLInputElement;
  readonly #partition = h("input", { type: "number", min: "0", placeholder: "by key" });
  readonly #partitioner = select([
    ["murmur2", "Java (murmur2)"],
    ["crc32", "librdkafka (CRC32)"],
  ]);
  readonly #hint = h("p.faint", {}, PARTITIONER_HINT);
  readonly #status = h("p.faint", { role: "status", hidden: true }, "Loading the topic's subjects…");
  readonly #parts: Parts;
  readonly #sourceTopic: string;
  /** Null for a new message, and once the user has typed a partition. */
  #sourcePartition: number | null;
  #hasSameCount = true;
  #newest = 0;
  #checked: Promise<void>;

  constructor(topic: string, sourcePartition: number | null, parts: Parts) {
    this.#parts = parts;
    this.#sourceTopic = topic;
    this.#sourcePartition = sourcePartition;
    this.#topic = h("input", {
      required: true,
      value: topic,
      oninput: () => void (this.#checked = this.#check(TYPING_MS)),
    });
    this.#partition.oninput = () => {
      this.#sourcePartition = null;
      this.#arrange();
    };
    parts.key.input.addEventListener("input", () => this.#arrange());
    this.content = [
      sourcePartition !== null && field("Topic", this.#topic),
      h("div.row.even", {}, field("Partition", this.#partition), field("Partitioner", this.#partitioner)),
      this.#hint,
      this.#status,
    ];
    this.#checked = this.#check(0);
  }

  /** Waits until the topic is checked. Rejects if that raises a warning that the user has not seen. */
  async place(): Promise<Pick<NewMessage, "topic" | "partition" | "partitioner">> {
    const warnings = (): (string | null)[] => Object.values(this.#parts).map(({ warning }) => warning);
    const seen = warnings();
    for (let awaited: Promise<void> | null = null; awaited !== this.#checked;) await (awaited = this.#checked);
    if (!this.#partition.isConnected) throw new Error("The dialog was closed.");
    if (warnings().some((warning) => warning !== null && !seen.includes(warning))) {
      throw new Error("Nothing was sent: read the warning first.");
    }
    this.#arrange();
    const partition = partitionNumber(this.#partition.value);
    const topic = shortText("Topic", this.#topic.value, TOPIC_BYTES_MAX);
    return { topic, partition, partitioner: this.#partitioner.value as "murmur2" | "crc32" };
  }

  /** The original's partition is right only for the same key among as many partitions. */
  #arrange(): void {
    const { key } = this.#parts;
    if (this.#sourcePartition !== null) {
      this.#partition.value = this.#hasSameCount && !key.hasOtherContent ? String(this.#sourcePartition) : "";
    }
    this.#partitioner.disabled = this.#partition.value !== "";
    this.#hint.hidden = this.#partitioner.disabled || key.text === "";
  }

  async #check(delayMs: number): Promise<void> {
    const own = ++this.#newest;
    const topic = this.#topic.value;
    const hasRegistry = knownSession()?.node?.hasRegistry === true;
    const names = ["key", "value"] as const;
    for (const name of hasRegistry ? names : []) this.#parts[name].setSubject(`${topic}-${name}`, null);
    this.#status.hidden = !hasRegistry;
    this.#hasSameCount = topic === this.#sourceTopic;
    this.#arrange();
    await new Promise((resolve) => setTimeout(resolve, delayMs));
    if (own !== this.#newest) return;
    const hasSameCount = this.#hasSameCount || (await haveSameCount(topic, this.#sourceTopic));
    if (own !== this.#newest) return;
    this.#hasSameCount = hasSameCount;
    this.#arrange();
    if (!hasRegistry) return;
    const checks = await call("topicSubjects", { topic }).catch(({ message: problem }: Error) => ({
      key: { problem },
      value: { problem },
    }));
    if (own !== this.#newest) return;
    for (const name of names) this.#parts[name].setSubject(`${topic}-${name}`, checks[name]);
    this.#status.hidden = true;
  }
}

/** Sending reports a topic that is missing or forbidden. */
function haveSameCount(...topics: [string, string]): Promise<boolean> {
  return Promise.all(topics.map((topic) => call("topic", { topic }))).then(
    ([one, other]) => one.partitions === other.partitions,
    () => false,
  );
}
