/** One partition in two data directories on a simulated disk, with a model of the records that it must have. */
import { LOG_CONFIG_DEFAULTS } from "../../engine/core/config/log_config.ts";
import type { LogConfig } from "../../engine/core/config/log_config.ts";
import { SILENT_LOGGER } from "../../engine/io/logger.ts";
import type { LogDirectory } from "../../engine/storage/directory/log_directory.ts";
import { formatMetaProperties } from "../../engine/storage/directory/meta_properties.ts";
import type { Log } from "../../engine/storage/log/log.ts";
import { createLogEnvironment } from "../../engine/storage/segment/log_environment.ts";
import { recoverDirectory } from "../../engine/tools/salvage/recover_directory.ts";
import type { Finding } from "../../engine/tools/salvage/recover_directory.ts";
import { readSeen } from "./clean_harness.ts";
import { DATA, META, formattedDisk, openDirectory, topicIdOf } from "./directory_harness.ts";
import { EAGER_JOURNAL, NOW, appended, codecs, makeBatch, microtasks } from "./log_harness.ts";
import type { SimulatedDisk } from "./simulated/disk_simulated.ts";
import { CountingRandom, TickingClock } from "./store_harness.ts";

export const OTHER = "/other";
export const SYNC_MODES = ["files", "journal", "write-behind"] as const;
export type SyncMode = (typeof SYNC_MODES)[number];

/** It keeps every entry until something retires it. */
const JOURNAL = { ...EAGER_JOURNAL, entryBytesMax: 8_000, fileBytes: 96 * 1024, fileBytesMax: 96 * 1024, idleMs: 1e9 };
const EPOCH = 1;
const random = new CountingRandom();

export class LivedDirectory {
  readonly mode: SyncMode;
  disk: SimulatedDisk;
  clock!: TickingClock;
  directories!: Map<string, LogDirectory>;
  home = DATA;
  topicId = topicIdOf("t");
  config: LogConfig = { ...LOG_CONFIG_DEFAULTS, flushMode: "commit", indexIntervalBytes: 1_000 };
  /** The acknowledged values by offset. */
  records = new Map<number, string>();
  sent = 0;

  constructor(mode: SyncMode, disk = formattedDisk()) {
    this.mode = mode;
    this.disk = disk;
    if (!disk.exists(OTHER)) disk.install(`${OTHER}/meta.properties`, formatMetaProperties(META, 0));
  }

  /** The same model on what a crash has left. */
  on(disk: SimulatedDisk): LivedDirectory {
    const { config, home, sent, topicId } = this;
    const model = { config, home, sent, topicId, records: new Map(this.records) };
    return Object.assign(new LivedDirectory(this.mode, disk), model);
  }

  async start(): Promise<this> {
    const { disk, mode } = this;
    const clock = (this.clock = new TickingClock(NOW));
    const opening = { disk, clock, ...(mode !== "files" && { journal: JOURNAL }) };
    this.directories = new Map([DATA, OTHER].map((dir) => [dir, openDirectory({ ...opening, dir }).directory]));
    for (const directory of this.directories.values()) directory.recall(EPOCH);
    if (mode === "write-behind") disk.whileWorking = () => null;
    disk.useThreads();
    await this.run(this.directory.removal.persistDeletions());
    void this.log;
    for (const directory of this.directories.values()) await directory.noteRun(EPOCH);
    return this;
  }

  get directory(): LogDirectory {
    return this.directories.get(this.home)!;
  }

  get log(): Log {
    return this.directory.openLog("t", 0, this.topicId, this.config);
  }

  get folder(): string {
    return `${this.home}/t-0`;
  }

  get segments(): string[] {
    const names = this.disk.list(this.folder).filter((name) => name.endsWith(".log"));
    return names.map((name) => `${this.folder}/${name}`);
  }

  get stored(): Map<number, string> {
    return new Map(readSeen(this.log).map(({ offset, value }) => [offset, value!]));
  }

  /** Batches of two records. They span sectors and differ in size, so no two lives of a file line up. */
  async append(batches = 1): Promise<void> {
    for (let count = 0; count < batches; count++) {
      const values = [0, 1].map(() => `<${++this.sent}>`.padEnd(300 + ((this.sent * 37) % 200), "."));
      const batch = makeBatch(values.map((value, at) => ({ key: Uint8Array.of(at), value: Buffer.from(value) })));
      const { baseOffset, settled } = appended(this.log, batch);
      await this.run(settled);
      values.forEach((value, at) => this.records.set(baseOffset + at, value));
    }
  }

  checkpoint(): Promise<void> {
    return this.run(this.directory.checkpointRecoveryPoints());
  }

  async stop(): Promise<void> {
    for (const directory of this.directories.values()) await this.run(directory.close());
  }

  recover(acceptsLoss: boolean): Finding[] {
    return recoverOn(this.disk, this.home, acceptsLoss);
  }

  /** Moves the clock until the work is done. */
  async run<Result>(work: Result | Promise<Result>): Promise<Result> {
    const state = { isDone: false };
    void Promise.allSettled([work]).then(() => (state.isDone = true));
    for (let turn = 0; !state.isDone; turn++) {
      if (turn > 5_000) throw new Error("the work does not end");
      await microtasks();
      this.clock.advance(turn < 20 ? 0 : 1);
    }
    return work;
  }
}

/** `millrace recover`, on a directory that is not open. */
export function recoverOn(disk: SimulatedDisk, dir: string, acceptsLoss: boolean): Finding[] {
  const findings: Finding[] = [];
  recoverDirectory({
    environment: createLogEnvironment({ disk, clock: new TickingClock(NOW), random, codecs }),
    logger: SILENT_LOGGER,
    dir,
    nodeDirs: [],
    acceptsLoss: () => acceptsLoss,
    onProgress: () => {},
    onFinding: (finding) => findings.push(finding),
  });
  return findings;
}
