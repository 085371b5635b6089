/** `millrace consume --key`: the library's reader, which uses the broker's key index, or scans on Apache Kafka. */
import type { StoredRecord } from "../../../core/model/records.ts";
import { SearchKey } from "../../../database/keys/index_part.ts";
import { FollowStop } from "../../../database/reader/follow_stop.ts";
import type { FetchedRecord } from "../../../database/records.ts";
import { followRanges } from "../../../embed/database/reads/follow_ranges.ts";
import { readRanges } from "../../../embed/database/reads/read_ranges.ts";
import { Session } from "../../../embed/database/session.ts";
import { TopicPartitions } from "../../../embed/database/topic_partitions.ts";
import { ignore } from "../../../io/async/wait.ts";
import { utf8Of } from "../../../io/text_bytes.ts";
import type { FetchedRecords } from "../../client/fetch_loop.ts";
import type { Connection } from "../../shell/connection_flags.ts";
import { connectBackend } from "../library_backend.ts";
import type { OffsetRange } from "./consume_range.ts";

export interface KeyReading extends OffsetRange {
  readonly topic: string;
  readonly key: string;
  readonly follows: boolean;
  /** A follower ends when no record of the key has come for this long. */
  readonly idleMs: number;
}

export async function* recordsOfKey(connection: Connection, reading: KeyReading): AsyncGenerator<FetchedRecords> {
  const { ends, follows, idleMs, starts } = reading;
  const backend = await connectBackend(connection, follows && idleMs === Infinity ? Infinity : undefined);
  const session = new Session(backend);
  let cancelTimer = ignore;
  try {
    const wish = { partitionCount: 1, configs: null, verify: ignore };
    const topic = new TopicPartitions(session, await backend.openTopic(reading.topic, wish));
    const key = new SearchKey(utf8Of(reading.key), reading.key);
    const idle = new AbortController();
    const withKey = ({ headers, offset, timestamp, value }: FetchedRecord): StoredRecord =>
      ({ offset, timestamp, key: key.bytes, value, headers }) as StoredRecord;
    const shared = { key, skipsDeleted: false, wantsText: false, stop: { aborted: false } };
    const ranges = Array.from(starts, ([index, from]) => {
      const end = ends.get(index)!;
      return { ...shared, target: topic.at(index), from, to: end, end };
    });
    const chunks = follows
      ? followRanges(topic, ranges, false, idle.signal, new FollowStop())
      : readRanges(ranges, false);
    for await (const { partition, records } of chunks) {
      if (records.length > 0) {
        cancelTimer();
        cancelTimer = ignore;
        yield { partition, records: records.map(withKey) };
      } else if (cancelTimer === ignore && idleMs !== Infinity) {
        cancelTimer = backend.machine.clock.after(idleMs, () => idle.abort());
      }
    }
  } finally {
    cancelTimer();
    await session.close();
  }
}
