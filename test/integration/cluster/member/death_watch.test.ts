/** Tests when the controller declares a broker dead before its session expires. */
import { expect, test } from "bun:test";
import { Controller } from "../../../../engine/cluster/controller/controller.ts";
import { Lifetime } from "../../../../engine/io/async/lifetime.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { SystemRandom } from "../../../../engine/io/random.ts";
import { LEASE_FEATURE } from "../../../../engine/cluster/metadata/ack_leases.ts";
import type { MetadataImage } from "../../../../engine/cluster/metadata/image.ts";
import type { MetadataRecord } from "../../../../engine/cluster/metadata/records.ts";
import { BrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import type { MonotonicMs, Offset } from "../../../../engine/core/model/offsets.ts";
import { DeathWatch } from "../../../../engine/cluster/member/death_watch.ts";
import type { ControllerRole } from "../../../../engine/cluster/member/controller_role.ts";
import type { TcpStream } from "../../../../engine/io/tcp_stream.ts";
import { broker, clusterImage, partition } from "../../../support/clusters.ts";
import { replayed } from "../../../support/images.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

type Response = "there" | "ECONNREFUSED" | "ETIMEDOUT";

/** Simulates a process pause: the time jumps by `stalledMs` before the next timer fires. */
class StallingClock extends ManualClock {
  stalledMs = 0;

  override monotonicMs(): MonotonicMs {
    return (super.monotonicMs() + this.stalledMs) as MonotonicMs;
  }
}

const BROKERS = [1, 2, 3].map((id) => broker(id, { features: [...broker(id).features, LEASE_FEATURE] }));

/** Creates an active controller and a DeathWatch whose initial probe of each broker has the result `first`. */
async function world(
  first: Response = "there",
  configs: Record<string, string> = {},
  partitions = [partition([1, 2, 3])],
) {
  const clock = new StallingClock();
  let image: MetadataImage = clusterImage({ brokers: BROKERS, partitions, configs });
  const metadata = {
    get latest() {
      return image;
    },
    nextOffset: 500 as Offset,
    append(records: readonly MetadataRecord[]) {
      image = replayed(image, records);
      return Promise.resolve(image);
    },
  };
  const controller = new Controller({
    metadata,
    clusterId: "c",
    clock,
    random: new SystemRandom(),
    logger: SILENT_LOGGER,
    configOf: () => BrokerConfig.defaults(),
    settings: { sessionMs: 9_000, balanceMs: null, uncleanMs: 300_000 },
  });
  controller.start();
  clock.advance(1);
  let responses: Response[] = [first];
  const dialer = {
    connect(): Promise<TcpStream> {
      const response = responses.length > 1 ? responses.shift()! : responses[0]!;
      if (response === "there")
        return Promise.resolve({
          write() {},
          pendingBytes: 0,
          drained: () => Promise.resolve(),
          close() {},
          reset() {},
        });
      return Promise.reject(Object.assign(new Error(response), { code: response }));
    },
  };
  const role = { active: controller } as ControllerRole;
  const watch = new DeathWatch({
    clock,
    lifetime: new Lifetime(clock),
    dialer,
    logger: SILENT_LOGGER,
    role,
    image: () => image,
    ownBrokerId: 3,
    preferredListener: "PLAINTEXT",
  });
  watch.follow(image);
  await Bun.sleep(0);
  return {
    clock,
    controller,
    image: () => image,
    async suspect(id: number, ...then: Response[]): Promise<boolean> {
      responses = then;
      const found = watch.suspect(id);
      for (let turn = 0; turn < 5; turn++) {
        await Bun.sleep(0);
        clock.advance(20);
      }
      return found;
    },
  };
}

test("nobody listens any more, twice: others lead at once, and the next process need not wait", async () => {
  const { controller, image, suspect } = await world();
  expect(await suspect(1, "ECONNREFUSED")).toBe(true);
  expect(image().brokers.get(1)!.fenced).toBe(true);
  expect(image().topic("t")!.partitions[0]).toMatchObject({ leader: 2, isr: [2, 3] });
  const { endpoints, features, logDirs } = broker(1);
  const next = {
    brokerId: 1,
    clusterId: "c",
    incarnationId: broker(9).incarnationId,
    endpoints,
    features,
    logDirs,
    rack: null,
    previousEpoch: -1,
  };
  const again = {
    ...next,
    features: [
      ...features,
      { name: "eligible.leader.replicas.version", minSupportedVersion: 0, maxSupportedVersion: 1 },
    ],
  };
  expect(await controller.registerBroker(again)).toBeGreaterThanOrEqual(500);
});

test("a dying process whose listener closes after its connections is found dead", async () => {
  const { suspect } = await world();
  expect(await suspect(1, "there", "ECONNREFUSED")).toBe(true);
});

test.each<[string, Response, Response[]]>([
  ["it is there", "there", ["there"]],
  ["it is there the second time", "there", ["ECONNREFUSED", "there"]],
  ["its machine does not answer", "there", ["ETIMEDOUT"]],
  ["it was never reached", "ECONNREFUSED", ["ECONNREFUSED"]],
])("%s: only its silence counts", async (_, first, then) => {
  const { image, suspect } = await world(first);
  expect(await suspect(1, ...then)).toBe(false);
  expect(image().brokers.get(1)!.fenced).toBe(false);
});

test("where records would be lost, a whole session has to pass", async () => {
  const partitions = [partition([1, 2], { isr: [1] })];
  const { image, suspect } = await world("there", { "unclean.leader.election.enable": "true" }, partitions);
  expect(await suspect(1, "ECONNREFUSED")).toBe(false);
  expect(image().topic("t")!.partitions[0]!.leader).toBe(1);
});

test("a controller that stood still takes nobody for dead, and then it counts again", async () => {
  const { clock, image } = await world();
  const fenced = () => [...image().brokers.values()].filter((each) => each.fenced).length;
  clock.advance(3_000);
  clock.stalledMs = 60_000;
  clock.advance(5_000);
  expect(fenced()).toBe(0);
  clock.advance(3_000);
  expect(fenced()).toBe(3);
});

test.each<[string, Record<string, [alive: Response, later: Response]>, boolean]>([
  ["an unreachable first listener", { OUTSIDE: ["ETIMEDOUT", "ETIMEDOUT"], INSIDE: ["there", "ECONNREFUSED"] }, true],
  ["a proxy that still accepts", { OUTSIDE: ["there", "there"], PLAINTEXT: ["there", "ECONNREFUSED"] }, true],
  ["a proxy that has stopped", { OUTSIDE: ["there", "ECONNREFUSED"], INSIDE: ["there", "there"] }, false],
])("the order of listeners does not matter: %s", async (_, responses, isDead) => {
  const endpoints = Object.keys(responses).map((name) => ({ name, host: name, port: 1, securityProtocol: 0 }));
  const image = clusterImage({ brokers: [broker(1, { endpoints })], partitions: [] });
  let phase: 0 | 1 = 0;
  const connect = (host: string): Promise<TcpStream> =>
    responses[host]![phase] === "there"
      ? Promise.resolve({ close() {} } as TcpStream)
      : Promise.reject(Object.assign(new Error(host), { code: responses[host]![phase] }));
  const role = { active: { declareDead: () => Promise.resolve(true) } } as unknown as ControllerRole;
  const clock = new ManualClock();
  const watch = new DeathWatch({
    clock,
    lifetime: new Lifetime(clock),
    dialer: { connect },
    logger: SILENT_LOGGER,
    role,
    image: () => image,
    ownBrokerId: null,
    preferredListener: "PLAINTEXT",
  });
  watch.follow(image);
  await Bun.sleep(0);
  phase = 1;
  const found = watch.suspect(1);
  await Bun.sleep(0);
  clock.advance(20);
  expect(await found).toBe(isDead);
});
