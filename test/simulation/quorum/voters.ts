/** A quorum of voters on simulated machines, each with its own disk, address and log. */
import type { MetadataLogSettings } from "../../../engine/cluster/raft/log/log_files.ts";
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import { Client } from "../../../engine/cluster/client/client.ts";
import { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";
import type { CrashChoice } from "../../support/simulated/disk_simulated_tree.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import type { Logger } from "../../../engine/io/logger.ts";
import type { Socket, SocketHandler } from "../../../engine/io/net.ts";
import { SYSTEM_BUFFERS } from "../../../engine/io/net.ts";
import { SimulatedClock } from "../../support/simulated/time_simulated.ts";
import { createLogEnvironment } from "../../../engine/storage/segment/log_environment.ts";
import type { MetadataImage } from "../../../engine/cluster/metadata/image.ts";
import type { MetadataRecord } from "../../../engine/cluster/metadata/records.ts";
import { configRecord } from "../../../engine/cluster/metadata/configs/topic_configs.ts";
import type { LedLog } from "../../../engine/cluster/quorum/metadata_quorum.ts";
import type { QuorumRequests } from "../../../engine/cluster/raft/quorum_requests.ts";
import { QuorumVoter } from "../../../engine/cluster/quorum/quorum_voter.ts";
import type { QuorumSettings } from "../../../engine/cluster/raft/raft_voter.ts";
import { findApi, requestHeaderVersion, responseHeaderVersion } from "../../../engine/core/wire/apis.ts";
import { decodeFrom, encodeInto } from "../../../engine/core/wire/codec.ts";
import { FrameSplitter, joinFrame } from "../../../engine/core/wire/frame_splitter.ts";
import { requestHeader, responseHeader } from "../../../engine/core/wire/headers.ts";
import { Reader } from "../../../engine/core/wire/reader.ts";
import { Writer } from "../../../engine/core/wire/writer.ts";
import type { Dialer } from "../../../engine/io/tcp_stream.ts";
import { SimulatedCodecs, World } from "../world.ts";
import { numberedId } from "../../support/images.ts";
import { DATA_DIR, NOW } from "../../support/log_harness.ts";
import { METADATA_SETTINGS } from "../../support/store_harness.ts";

export const CLUSTER_ID = "quorum-of-the-test";
const PORT = 9093;
const RESPONSE_MS_MAX = 2000;
const HEAP_BYTES_MAX = 64 * 1024 * 1024;

const QUORUM: QuorumSettings = {
  electionMs: 1000,
  backoffMsMax: 1000,
  fetchMs: 2000,
  retryMs: 20,
  fetchBytesMax: 1 << 20,
  snapshotBytesMax: 1 << 20,
};

export interface QuorumOptions {
  readonly seed?: number;
  readonly size?: number;
  /** The number of additional nodes, which know only the first voter and join automatically. */
  readonly joining?: number;
  /** Removed voters rejoin automatically. */
  readonly areFaithful?: boolean;
  readonly waitsForSilence?: boolean;
  readonly settings?: Partial<MetadataLogSettings>;
  readonly quorum?: Partial<QuorumSettings>;
  readonly logger?: (id: number) => Logger;
  /** The maximum fsync latency. */
  readonly syncMsMax?: number;
}

export const setting = (value: string, name = "a"): MetadataRecord => configRecord(4, "", name, value);

export class Quorum {
  readonly world: World;
  readonly options: QuorumOptions;
  readonly nodes: readonly VoterNode[];
  readonly size: number;

  constructor(options: QuorumOptions = {}) {
    this.options = options;
    this.world = new World(options.seed ?? 1);
    this.size = options.size ?? 3;
    this.nodes = Array.from({ length: this.size + (options.joining ?? 0) }, (_, at) => new VoterNode(this, at + 1));
  }

  start(): this {
    for (const node of this.nodes) node.start();
    return this;
  }

  /** Advances time until the latest epoch has a leader that may append, and returns that leader. */
  leader(msMax = 30_000): VoterNode {
    const untilMs = this.world.time.nowMs + msMax;
    for (;;) {
      const leader = this.nodes.filter(({ led }) => led !== null).toSorted((one, other) => other.epoch - one.epoch)[0];
      const isLatest = leader !== undefined && this.nodes.every((node) => node.epoch <= leader.epoch);
      if (isLatest) return leader;
      if (!this.world.time.step(untilMs))
        throw new Error(`no leader within ${msMax} ms: ${this.nodes.map(String).join("; ")}`);
    }
  }

  until(isSo: () => boolean, what: string, msMax = 30_000): void {
    const untilMs = this.world.time.nowMs + msMax;
    while (!isSo()) {
      if (!this.world.time.step(untilMs))
        throw new Error(`not within ${msMax} ms: ${what}; ${this.nodes.map(String).join("; ")}`);
    }
  }
}

export class VoterNode {
  readonly id: number;
  readonly name: string;
  readonly #quorum: Quorum;
  disk: SimulatedDisk;
  voter: QuorumVoter | null = null;
  /** Set while this node leads and may append. */
  led: LedLog | null = null;
  /** The epochs that this node has led, as reported to its leadership listener. */
  readonly ledEpochs: number[] = [];
  #clock: SimulatedClock | null = null;
  #starts = 0;

  constructor(quorum: Quorum, id: number) {
    this.#quorum = quorum;
    this.id = id;
    this.name = `c${id}`;
    const {
      options: { syncMsMax = 0, seed },
      world,
    } = quorum;
    const chance = world.random(`disk ${id} ${seed}`);
    const whileSyncing = () => {
      const clock = this.#clock;
      if (syncMsMax === 0 || clock === null) return Promise.resolve();
      // If the process dies first, the fsync never completes.
      return new Promise<void>((resolve) => clock.after(chance.below(syncMsMax), resolve));
    };
    this.disk = new SimulatedDisk({ whileSyncing });
    this.disk.makeDirectory(DATA_DIR);
    this.disk.settle();
  }

  get world(): World {
    return this.#quorum.world;
  }

  get epoch(): number {
    return this.voter?.epoch ?? -1;
  }

  get image(): MetadataImage {
    return this.voter!.image;
  }

  value(name = "a"): string | undefined {
    return this.voter?.image.configs(4, "").get(name);
  }

  toString(): string {
    return `${this.name} ${this.voter === null ? "is down" : `epoch ${this.voter.epoch}, leader ${this.voter.leaderId}`}`;
  }

  start(): void {
    const { options, size, world } = this.#quorum;
    const clock = (this.#clock = new SimulatedClock(world.time, NOW));
    const random = world.random(`${this.name} ${this.#starts++}`);
    const environment = createLogEnvironment({ disk: this.disk, clock, random, codecs: new SimulatedCodecs() });
    const addressOf = (id: number) => ({ host: `c${id}`, port: PORT });
    const isJoining = this.id > size;
    const addresses = Array.from({ length: isJoining ? 0 : size }, (_, at) => [at + 1, addressOf(at + 1)] as const);
    const voter = (this.voter = new QuorumVoter({
      environment,
      clock,
      random,
      logger: options.logger?.(this.id) ?? SILENT_LOGGER,
      dir: DATA_DIR,
      runEnd: "unknown",
      settings: { ...METADATA_SETTINGS, ...options.settings },
      clusterId: CLUSTER_ID,
      nodeId: this.id,
      directoryId: this.directoryId,
      listenerName: "CONTROLLER",
      voters: new Map(addresses),
      waitsForSilence: options.waitsForSilence ?? false,
      ...(options.areFaithful === true && { joinsAlone: true }),
      ...(isJoining && { servers: [addressOf(1)], address: addressOf(this.id), joinsAlone: true }),
      quorum: { ...QUORUM, ...options.quorum },
      connect: ({ host, port }) => {
        if (this.#clock !== clock) return new Promise(() => {}); // a dead process connects to nobody
        const dialer: Dialer = {
          // A connection attempt that was in flight when the process died never completes either.
          connect: async (...to) => {
            const stream = await world.network.host(this.name).connect(...to);
            return this.#clock === clock ? stream : new Promise(() => {});
          },
        };
        return Client.connect({ host, port, clientId: this.name, clock, dialer, answerMsMax: RESPONSE_MS_MAX });
      },
    }));
    voter.onLeadership({
      begin: (epoch, log) => {
        if (this.#clock !== clock) return;
        this.led = log;
        this.ledEpochs.push(epoch);
      },
      end: () => {
        if (this.#clock === clock) this.led = null;
      },
    });
    world.network
      .host(this.name)
      .listen({
        host: this.name,
        port: PORT,
        buffers: SYSTEM_BUFFERS,
        accept: (socket) => new Connection(socket, voter.requests),
      });
    voter.start();
    world.time.settle();
  }

  get directoryId(): Uuid {
    return numberedId(900 + this.id);
  }

  stop(): void {
    this.#quorum.world.wait(this.voter!.close(), 60_000);
    this.#quorum.world.network.kill(this.name);
    this.#gone();
  }

  /** Kills the process. The operating system keeps running. */
  kill(): void {
    this.disk = this.disk.kill();
    this.#quorum.world.network.kill(this.name);
    this.#gone();
  }

  /** Simulates a power loss. `choice` selects the unsynced data that survives. */
  powerOff(choice: CrashChoice = {}): void {
    this.disk = this.disk.crash(choice);
    this.#quorum.world.network.powerOff(this.name);
    this.#gone();
  }

  powerOn(): void {
    this.#quorum.world.network.powerOn(this.name);
    this.start();
  }

  #gone(): void {
    this.#clock?.stop();
    this.#clock = null;
    this.voter = this.led = null;
  }
}

const APIS = [1, 18, 52, 53, 54, 55, 59, 80, 81, 82].map((key) => findApi(key)!);

/** Sends responses in request order. */
class Connection implements SocketHandler {
  readonly #socket: Socket;
  readonly #requests: QuorumRequests;
  readonly #splitter = new FrameSplitter();
  #last: Promise<void> = Promise.resolve();
  #unsent: Uint8Array[] = [];

  constructor(socket: Socket, requests: QuorumRequests) {
    this.#socket = socket;
    this.#requests = requests;
  }

  onData(bytes: Uint8Array): void {
    this.#splitter.push(bytes.slice());
    for (let frame = this.#splitter.next(); frame !== null; frame = this.#splitter.next()) {
      const joined = joinFrame(frame);
      this.#last = this.#last.then(() =>
        this.#serve(new Reader(joined.bytes, joined.start, joined.end, HEAP_BYTES_MAX)),
      );
    }
  }

  onWritable(): void {
    const pieces = this.#unsent;
    this.#unsent = [];
    for (const piece of pieces) this.#send(piece);
  }

  onEnd(): void {
    this.#socket.close();
  }

  onClose(): void {}

  async #serve(reader: Reader): Promise<void> {
    const start = reader.at;
    const { correlationId, requestApiKey, requestApiVersion: version } = decodeFrom(requestHeader, 1, reader);
    const api = findApi(requestApiKey)!;
    reader.at = start;
    decodeFrom(requestHeader, requestHeaderVersion(api, version), reader);
    const request = decodeFrom(api.request, version, reader);
    const response = await this.#respond(requestApiKey, request as never, version);
    const writer = new Writer();
    writer.beginFrame();
    encodeInto(writer, responseHeader, responseHeaderVersion(api, version), { correlationId });
    encodeInto(writer, api.response, version, { throttleTimeMs: 0, ...response });
    writer.endFrame();
    this.#send(writer.take());
  }

  #respond(key: number, request: never, version: number): object | Promise<object> {
    switch (key) {
      case 1:
        return this.#requests.fetch(request, version);
      case 18:
        return {
          errorCode: 0,
          apiKeys: APIS.map(({ key: apiKey, versions }) => ({
            apiKey,
            minVersion: versions.first,
            maxVersion: versions.last,
          })),
          supportedFeatures: [{ name: "kraft.version", minVersion: 0, maxVersion: 1 }],
        };
      case 52:
        return this.#requests.vote(request, version);
      case 53:
        return this.#requests.beginQuorumEpoch(request, version);
      case 54:
        return this.#requests.endQuorumEpoch(request, version);
      case 55:
        return this.#requests.describeQuorum(request, version);
      case 59:
        return this.#requests.fetchSnapshot(request, version);
      case 80:
        return this.#requests.addRaftVoter(request, version);
      case 81:
        return this.#requests.removeRaftVoter(request, version);
      case 82:
        return this.#requests.updateRaftVoter(request, version);
      default:
        throw new Error(`no answer to ${key}`);
    }
  }

  #send(bytes: Uint8Array): void {
    if (this.#unsent.length > 0) return void this.#unsent.push(bytes);
    const taken = this.#socket.write(bytes, 0, bytes.length);
    if (taken >= 0 && taken < bytes.length) this.#unsent.push(bytes.subarray(taken));
  }
}
