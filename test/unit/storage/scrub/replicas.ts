/** Data directories with one partition each, on one simulated clock, that repair each other. */
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { SimulatedClock, SimulatedTime } from "../../../support/simulated/time_simulated.ts";
import { CLEANER_SETTINGS_DEFAULTS } from "../../../../engine/storage/cleaner/log_cleaner.ts";
import { DIRECTORY_SETTINGS_DEFAULTS } from "../../../../engine/storage/directory/directory_upkeep.ts";
import type { Log } from "../../../../engine/storage/log/log.ts";
import { LogDirectory } from "../../../../engine/storage/directory/log_directory.ts";
import { createLogEnvironment } from "../../../../engine/storage/segment/log_environment.ts";
import type { Copy, CopySource } from "../../../../engine/storage/scrub/copy_stream.ts";
import { KafkaError } from "../../../../engine/core/model/errors.ts";
import { LOG_CONFIG_DEFAULTS } from "../../../../engine/core/config/log_config.ts";
import type { LogConfig } from "../../../../engine/core/config/log_config.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { DATA, RecordingLogger, formattedDisk } from "../../../support/directory_harness.ts";
import { NOW, TOPIC_ID, appended, codecs, noRandom, readBytes } from "../../../support/log_harness.ts";
import { HeaderScanner } from "../../../../engine/storage/segment/header_scanner.ts";
import { positionOf } from "../../../../engine/storage/segment/segment_lookup.ts";
import { floorIndex } from "../../../../engine/storage/log/read_planner.ts";

const NEVER_MS = 1e12;
const WAIT_MS_MAX = 600_000;

export class Replica {
  readonly time: SimulatedTime;
  readonly disk: SimulatedDisk;
  readonly directory: LogDirectory;
  readonly log: Log;
  readonly logger = new RecordingLogger();
  others: readonly Replica[] = [];

  /** The replica scrubs and compacts only on request. */
  constructor(time: SimulatedTime, config: Partial<LogConfig>, disk = formattedDisk()) {
    this.time = time;
    this.disk = disk;
    const clock = new SimulatedClock(time, NOW);
    this.directory = LogDirectory.open({
      dir: DATA,
      environment: createLogEnvironment({ disk, clock, random: noRandom, codecs, hasPeers: true }),
      logger: this.logger,
      settings: {
        ...DIRECTORY_SETTINGS_DEFAULTS,
        cleaner: { ...CLEANER_SETTINGS_DEFAULTS, backoffMs: NEVER_MS, dedupeBufferBytes: 1 << 20 },
        scrub: { intervalMs: -1, bytesPerSecondMax: 1 << 30 },
      },
      expected: { clusterId: null, nodeId: null },
    });
    this.log = this.directory.openLog("t", 0, TOPIC_ID, { ...LOG_CONFIG_DEFAULTS, ...config });
    this.directory.start({
      describe: () => null,
      highWatermarkOf: (log) => log.stableOffset,
      copiesOf: () => this.others.map((other) => other.#source),
    });
  }

  readonly #source: CopySource = (offset: Offset, maxBytes: number): Promise<Copy> => {
    try {
      return Promise.resolve(readBytes(this.log, offset, this.log.stableOffset, maxBytes));
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return Promise.resolve("damaged");
    }
  };

  get repairs(): number {
    return this.directory.figures()[0]!.scrub.repairs;
  }

  get problems(): string[] {
    return Array.from(this.directory.problems(), ({ reason }) => reason);
  }

  append(batch: Uint8Array, epoch = 0): void {
    this.time.wait(appended(this.log, batch.slice(), "coordinator", epoch).settled, WAIT_MS_MAX);
  }

  compact(): void {
    this.time.wait(this.directory.cleaner.cleanNow(), WAIT_MS_MAX);
  }

  /** Returns the file and position of the batch at `offset`. */
  placeOf(offset: number): { path: string; position: number } {
    const segments = this.log.readableSegments;
    const segment = segments[floorIndex(segments, offset as Offset)]!;
    return { path: segment.file.path, position: positionOf(segment, offset as Offset, new HeaderScanner()) };
  }

  /** Flips a bit in each of these batches. */
  flip(offsets: readonly number[], byte: number): void {
    for (const { path, position } of offsets.map((offset) => this.placeOf(offset)))
      this.disk.flip(path, position + byte, 1);
  }

  startScrub(): void {
    this.directory.configureScrub({ intervalMs: 5_000, bytesPerSecondMax: 1 << 30 });
  }

  until(isSo: () => boolean): void {
    const endMs = this.time.nowMs + WAIT_MS_MAX;
    while (!isSo())
      if (!this.time.step(endMs)) throw new Error(`not in time: ${isSo.toString()} ${this.problems.join()}`);
  }
}

export function replicasOf(count: number, config: Partial<LogConfig> = {}): Replica[] {
  const time = new SimulatedTime();
  const replicas = Array.from({ length: count }, () => new Replica(time, config));
  for (const replica of replicas) replica.others = replicas.filter((other) => other !== replica);
  return replicas;
}
