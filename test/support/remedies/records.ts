/** Produces and consumes with the commands' own code in this process, because a process for each costs more CPU. */
import { consumeCommand } from "../../../engine/tools/admin/records/consume.ts";
import { parseCommand } from "../../../engine/tools/shell/command.ts";
import type { ParsedCommand } from "../../../engine/tools/shell/command.ts";
import { existingTopic, withCluster } from "../../../engine/tools/shell/connection_flags.ts";
import { Codec } from "../../../engine/core/model/compression.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { NativeCodecs } from "../../../engine/io/codecs/compression.ts";
import { BatchSender } from "../../../engine/tools/client/batch_sender.ts";
import { crc32c } from "../../../native/crc32c.ts";
import type { Machine } from "../node/machines.ts";
import { eventually } from "../node/nodes.ts";

const BATCH_BYTES = 1 << 16;

/** `partition` is a name such as orders-0. */
function wholePartition(via: Machine, partition: string): ParsedCommand {
  const [, topic, index] = /^(.*)-(\d+)$/.exec(partition)!;
  const range = ["--topic", topic!, "--partition", index!, "--from-beginning", "--exit-at-end"];
  return parseCommand(consumeCommand, ["-b", via.address, ...via.login, ...range]);
}

/** Uses acks=all and idempotence, so a reused producer id shows as a missing record. */
export async function produce(via: Machine, partition: string, values: readonly string[]): Promise<void> {
  const { flags } = wholePartition(via, partition);
  await withCluster(flags, async (cluster) => {
    // This node may not have heard of a new topic yet.
    const topic = await eventually(() => existingTopic(cluster, flags.text("topic")!));
    const parts = { codecs: new NativeCodecs(), crc32c, clock: new SystemClock() };
    const sender = new BatchSender(cluster, topic, { ...parts, codec: Codec.none, acks: -1, batchBytes: BATCH_BYTES });
    for (const value of values) await sender.add(flags.number("partition")!, { value: Buffer.from(value) });
    await sender.flush();
    return 0;
  });
}

export async function consume(via: Machine, partition: string): Promise<string[]> {
  let text = "";
  const out = (chunk: string | Uint8Array): void => void (text += Buffer.from(chunk).toString());
  const terminal = { out, error() {}, drained: () => Promise.resolve(), interactive: false };
  await consumeCommand.run(wholePartition(via, partition).flags, [], terminal);
  return text.split("\n").slice(0, -1);
}
