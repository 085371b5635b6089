/** What the golden machine with two brokers holds. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../support/programs/until.ts";
import type { FixedService } from "./fixed_service.ts";

/** Only machine.test.ts may use this host. */
export const MACHINE = { host: "127.77.2.1", port: 19_092 };
export const TWO_BROKERS = ["--brokers", "2"];
/** The replica assignment of each topic. Partition 1 of `split` exists only in the second broker's directory. */
export const ASSIGNMENTS = { split: "1,2", mirrored: "1:2,2:1" };

export function valuesFor(topic: string, partition: number, round: string): string[] {
  return [0, 1, 2].map((number) => `${topic} ${partition} ${round} ${number}`);
}

export async function writeRound(service: FixedService, round: string): Promise<void> {
  for (const topic of Object.keys(ASSIGNMENTS)) {
    for (const partition of [0, 1]) {
      const lines = `${valuesFor(topic, partition, round).join("\n")}\n`;
      await service.says(`produce --topic ${topic} --partition ${partition}`, lines);
    }
  }
}

/** Creates the topics on a new machine in `dir`, writes the round "first", and commits a group's offsets. */
export async function fillMachine(service: FixedService, dir: string): Promise<void> {
  await until("the replicas are in place", () => !existsSync(join(dir, "millrace.brokers/spread-pending")));
  for (const [topic, assignment] of Object.entries(ASSIGNMENTS)) {
    await service.says(`topics --create --topic ${topic} --replica-assignment ${assignment}`);
  }
  await writeRound(service, "first");
  await service.says("consume --topic split --group readers --from-beginning --max-messages 6");
}
