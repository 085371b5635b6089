/**
 * Injects a fault into one machine of a healthy cluster. The others must be unaffected while it lasts:
 *
 *  BystandersStayUnfenced   a broker that can reach the active controller is not fenced
 *  NoIsrWithoutFetches      a victim that has left an ISR does not rejoin it while it cannot fetch
 *  HealthyWorkGoesOn        transactions on partitions without the victim take no longer than usual, although another
 *                           one is open on a partition that falls below min.insync.replicas
 */
import { CALM_NETWORK } from "../../support/simulated/network_simulated.ts";
import { brokerHeartbeatRequest } from "../../../engine/core/wire/api/63_broker_heartbeat.ts";
import type { Chance } from "../../support/chance.ts";
import { TOPIC, TransactionalProducer } from "./actors.ts";
import { reassign } from "./admin.ts";
import { Caller } from "./caller.ts";
import { MEMBER_SETTINGS } from "../cluster.ts";
import { API_KEY_AT } from "../faults.ts";
import { Violation } from "../history.ts";
import type { History } from "../history.ts";
import type { Machine } from "../machine.ts";
import { STATE_TOPIC } from "../transaction_steps.ts";
import type { WholeCluster } from "../whole_cluster.ts";

const HEALTHY = 0;
const EXPOSED = 1;
const HARM_MS = 7_000;
const CUT_FROM_BROKERS = "hears nothing of other brokers";
/** Allows for about eight fsyncs of up to 100 ms each, plus the client's retry backoff. */
const TRANSACTION_MS_MAX = 2_500;

interface Scene {
  readonly cluster: WholeCluster;
  readonly victim: Machine;
  readonly chance: Chance;
}

/** Each fault ends by itself, or with `mendAll` and a restart. */
const HARMS: Readonly<Record<string, (scene: Scene) => void>> = {
  "is killed": ({ victim }) => victim.kill(),
  "loses power": ({ chance, victim }) => victim.powerOff(chance),
  "is frozen": ({ victim }) => victim.freeze(HARM_MS),
  "has fsyncs that hang": ({ victim }) => victim.stallDisk(HARM_MS),
  "is deaf": (scene) => forLinks(scene, (own, other) => scene.cluster.world.network.cut(other, own)),
  "is mute": (scene) => forLinks(scene, (own, other) => scene.cluster.world.network.cut(own, other)),
  [CUT_FROM_BROKERS]: ({
    cluster: {
      nodes,
      world: { network },
    },
    victim,
  }) => {
    for (const other of nodes) if (other !== victim) network.cut(other.name, victim.name);
  },
  "drops connections and SYNs in silence": (scene) =>
    forLinks(scene, (own, other) => {
      scene.cluster.world.network.holdConnections(own, other, HARM_MS);
      scene.cluster.world.network.dropSyns(own, HARM_MS);
    }),
  "is well, and a heartbeat connection goes silent": ({
    cluster: {
      world: { network },
    },
  }) => {
    network.delayOf = (_, bytes) => {
      if (bytes[API_KEY_AT] !== brokerHeartbeatRequest.apiKey) return 0;
      network.delayOf = null;
      return HARM_MS;
    };
  },
};

function forLinks({ cluster, victim }: Scene, harm: (own: string, other: string) => void): void {
  const others = cluster.machines.filter((node) => node !== victim).flatMap(({ hosts }) => hosts);
  for (const own of victim.hosts) for (const other of others) harm(own, other);
}

export interface BystandersOptions {
  readonly cluster: WholeCluster;
  readonly chance: Chance;
  readonly history: History;
  readonly tell: (line: string) => void;
  readonly failed: (error: unknown) => void;
}

/** Resolves when the victim is recovering and both transactions have ended. Rejects with a Violation. */
export async function hitOneMachine({ chance, cluster, failed, history, tell }: BystandersOptions): Promise<void> {
  const { network, time } = cluster.world;
  network.settings = CALM_NETWORK;
  const active = !cluster.sparesController && chance.is(0.5) ? cluster.active : undefined;
  const victim = active ?? chance.one(cluster.nodes);
  const isBroker = cluster.nodes.includes(victim);
  const bystanders = cluster.nodes.filter((node) => node !== victim);
  const [leader, coordinator] = bystanders.map(({ id }) => id) as [number, number];
  const callers = ["stuck", "healthy"].map(
    (name) =>
      new Caller(
        cluster.world,
        name,
        bystanders.map((node) => node.name),
      ),
  );
  const admin = callers[0]!;
  await place(cluster, admin, [
    [TOPIC, HEALTHY, [leader, coordinator]],
    [TOPIC, EXPOSED, [leader, isBroker ? victim.id : coordinator]],
    [STATE_TOPIC, 0, [coordinator, leader]],
    [STATE_TOPIC, 1, [coordinator, leader]],
  ]);
  const [stuck, healthy] = callers.map(
    (caller) => new TransactionalProducer(caller, history, caller.name, chance.is(0.5)),
  );
  let count = 0;
  const transact = (producer: TransactionalProducer, partition: number, pauseMs = 0) =>
    producer.run([{ partition, value: `bystander-${count++}` }], true, pauseMs);
  await transact(stuck!, EXPOSED);
  await transact(healthy!, HEALTHY);
  const open = transact(stuck!, EXPOSED, 1_500);
  await admin.pause(1_400);

  // A dedicated controller that is cut off from all brokers keeps its quorum, and correctly fences them all.
  const name = chance.one(Object.keys(HARMS).filter((harm) => isBroker || harm !== CUT_FROM_BROKERS));
  tell(`${victim.name} alone ${name}`);
  const beganMs = time.nowMs;
  cluster.onCommit = (image, { base }) => {
    const [wasIn, isIn] = [base, image].map((each) => each.topic(TOPIC)!.partitions[EXPOSED]!.isr.includes(victim.id));
    // The victim's last fetch keeps it eligible for the ISR for replica.lag.time.max.ms.
    const isSilent = time.nowMs - beganMs > MEMBER_SETTINGS.lagMsMax + 1_000 && time.nowMs - beganMs < HARM_MS;
    if (isIn! && !wasIn! && isSilent && name === CUT_FROM_BROKERS)
      failed(new Violation(`${victim.name} rejoins the ISR, and ${name}`));
    const fenced = bystanders.find(({ id }) => image.brokers.get(id)!.fenced);
    if (fenced !== undefined) failed(new Violation(`${fenced.name} is fenced because ${victim.name} ${name}`));
  };
  HARMS[name]!({ chance, cluster, victim });
  const late = () =>
    failed(new Violation(`a transaction on a healthy partition stalls because ${victim.name} ${name}`));
  for (const endMs = time.nowMs + HARM_MS; time.nowMs < endMs; await admin.pause(400)) {
    await transact(healthy!, HEALTHY).finally(time.after(TRANSACTION_MS_MAX, late));
  }
  cluster.onCommit = () => {};
  network.mendAll();
  network.delayOf = null;
  victim.powerOn();
  if (!victim.isUp) victim.start().catch(failed);
  await open;
  for (const caller of callers) caller.close();
}

/** Reassigns the partitions, and waits until every broker sees a full ISR with the first replica as leader. */
async function place(
  { nodes }: WholeCluster,
  admin: Caller,
  wanted: readonly (readonly [topic: string, index: number, replicas: readonly number[]])[],
): Promise<void> {
  const isPlaced = ([topic, index, replicas]: (typeof wanted)[number]) =>
    nodes.every(({ store }) => {
      const state = store?.image.topic(topic)?.partitions[index];
      return (
        state?.replicas.join() === replicas.join() &&
        state.isr.length === replicas.length &&
        state.leader === replicas[0]
      );
    });
  for (const [topic, index, replicas] of wanted) await reassign(admin, topic, index, replicas);
  while (!wanted.every(isPlaced)) await admin.pause();
}
