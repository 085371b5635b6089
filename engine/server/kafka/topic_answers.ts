import type { Uuid } from "../../core/base/uuid.ts";
import type { TopicImage } from "../../cluster/metadata/image.ts";
import { ErrorCode } from "../../core/model/error_code.ts";

interface TopicAnswer {
  readonly name: string;
  readonly topicId: Uuid;
  readonly partitions: { readonly partitionIndex: number; readonly errorCode: ErrorCode }[];
}

interface NameAndId {
  readonly name: string;
  readonly id: Uuid;
}

/** A topic of a request, whose partitions are judged elsewhere. */
interface Judged extends NameAndId {
  readonly partitions: readonly { readonly partition: number }[];
}

/**
 * Answers that are a code for each partition, gathered by topic: first what is refused at once, then what
 * somebody else decides.
 */
export class TopicAnswers {
  readonly #by: "name" | "id";
  readonly #topics = new Map<string, TopicAnswer>();

  /** What tells topics apart: two ids may both have no name. */
  constructor(by: "name" | "id") {
    this.#by = by;
  }

  get topics(): TopicAnswer[] {
    return [...this.#topics.values()];
  }

  add(topic: NameAndId, partitionIndex: number, errorCode: ErrorCode): void {
    const key = topic[this.#by];
    let answer = this.#topics.get(key);
    if (answer === undefined) {
      answer = { name: topic.name, topicId: topic.id, partitions: [] };
      this.#topics.set(key, answer);
    }
    answer.partitions.push({ partitionIndex, errorCode });
  }

  /** The partitions that exist; the others are answered UNKNOWN_TOPIC_OR_PARTITION. */
  existing<Asked extends { readonly partition: number }>(
    topic: TopicImage,
    asked: readonly Asked[],
  ): Asked[] {
    return asked.filter((one) => {
      if (topic.partitions[one.partition] !== undefined) return true;
      this.add(topic, one.partition, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
      return false;
    });
  }

  /** One code for all, or those of each partition, by topic. */
  addAll(topics: readonly Judged[], codes: ErrorCode | readonly (readonly ErrorCode[])[]): void {
    topics.forEach((topic, index) => {
      topic.partitions.forEach(({ partition }, at) => {
        this.add(topic, partition, typeof codes === "number" ? codes : codes[index]![at]!);
      });
    });
  }
}
