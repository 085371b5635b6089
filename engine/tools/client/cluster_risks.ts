import { effectiveMinIsr } from "../../core/model/min_isr.ts";
import { impairmentText } from "../../core/model/impairment.ts";
import type { ImpairedBroker } from "../../core/model/impairment.ts";
import { majorityOf, sicknessAdvice, symptomText } from "../../core/model/sickness.ts";
import type { SickBroker } from "../../core/model/sickness.ts";
import { HostSharing } from "./host_sharing.ts";
import type { HostedBroker } from "./host_sharing.ts";

/** The input to the risk checks of `millrace cluster`. */
export interface ClusterState {
  readonly brokers: readonly BrokerState[];
  readonly partitions: readonly PartitionState[];
  /** Null if the controllers do not respond or have no leader. */
  readonly quorum: QuorumState | null;
  /** The user lacks permission to describe the quorum, so a null `quorum` is inconclusive. Defaults to false. */
  readonly isQuorumHidden?: boolean;
}

export interface BrokerState extends HostedBroker {
  readonly isInService: boolean;
  /** The advertised host of a broker in service. */
  readonly host?: string;
  /** For a further broker of a service: the first one. */
  readonly firstId?: number | undefined;
  /** The broker's port responds, whether or not it is in service. Defaults to false. */
  readonly isRunning?: boolean;
  /** The broker's advertised address, if it is unreachable. */
  readonly unreachableAt?: string;
}

export interface PartitionState {
  /** Null if the user may not learn its name. */
  readonly topic: string | null;
  readonly partition: number;
  /** -1 if there is no leader. */
  readonly leader: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  /** Absent: none. */
  readonly addingReplicas?: readonly number[];
  readonly minInSync: number;
}

export interface QuorumState {
  readonly leaderId: number;
  readonly voters: readonly VoterState[];
  /** The voters are configured statically on every node, so none can be added. Defaults to false. */
  readonly isFixed?: boolean;
  /** The quorum was set up in properties files, so it does not make voters of nodes that join. Defaults to false. */
  readonly isConfigured?: boolean;
  /** As reported to the active controller. Absent: none, or the controller does not tell. */
  readonly impairedBrokers?: readonly ImpairedBroker[];
  /** The active controller's verdicts. Absent: the same. */
  readonly sickBrokers?: readonly SickBroker[];
}

export interface VoterState {
  readonly id: number;
  /** Whether the voter is replicating from the leader. */
  readonly isFollowing: boolean;
}

export interface Risk {
  /** "down" is a current outage. "at risk" means that one more failure could cause one. */
  readonly kind: "down" | "at risk";
  readonly what: string;
  readonly advice: string;
}

const NAMES_SHOWN_MAX = 3;
const WITHOUT_CONTROLLER = "metadata cannot change, and there is no failover";

/** Lists a cluster's problems with advice for each, outages first. */
export function risksOf(state: ClusterState): Risk[] {
  return [quorumRisks, addressRisks, sicknessRisks, partitionRisks, replicaRisks, hostRisks, nameRisks]
    .flatMap((check) => [...check(state)])
    .sort((one, other) => Number(one.kind !== "down") - Number(other.kind !== "down"));
}

function* quorumRisks(state: ClusterState): Generator<Risk> {
  const { brokers, isQuorumHidden, quorum } = state;
  if (isQuorumHidden === true) return;
  if (quorum === null) {
    const what = `there is no active controller: ${WITHOUT_CONTROLLER}`;
    yield { kind: "down", what, advice: "start a majority of the controllers" };
    return;
  }
  const { voters } = quorum;
  const silent = voters.filter(({ isFollowing }) => !isFollowing).map(({ id }) => id);
  const majority = majorityOf(voters.length);
  const sparesLeft = voters.length - silent.length - majority;
  if (silent.length > 0) {
    const after = sparesLeft > 0 ? "" : ", and the cluster cannot be changed when another one stops";
    const which = `${silent.length === 1 ? "controller" : "controllers"} ${silent.join(", ")}`;
    const what = `${which} ${silent.length === 1 ? "is" : "are"} not there${after}`;
    yield { kind: "at risk", what, advice: bringBack(silent, state) };
  } else if (sparesLeft === 0 && serviceCountOf(brokers) > 1) {
    const ids = voters.map(({ id }) => id);
    const what =
      voters.length === 1
        ? `node ${ids[0]} is the only controller: when it stops, ${WITHOUT_CONTROLLER}`
        : `there are two controllers, ${ids.join(" and ")}: when one stops, ${WITHOUT_CONTROLLER}`;
    yield { kind: "at risk", what, advice: moreControllers(quorum, brokers) };
  }
}

/** A joining node becomes a voter only in a cluster that has grown from a single node. */
function moreControllers(quorum: QuorumState, brokers: readonly BrokerState[]): string {
  const { isConfigured, isFixed, leaderId, voters } = quorum;
  const grows = isConfigured !== true && brokers.some(({ id }) => id === leaderId);
  const needsUpgrade = isFixed === true && (voters.length > 1 || !grows);
  const add = grows
    ? "let nodes join until three are controllers: `millrace serve --join HOST:PORT`"
    : "start more controllers until there are three, run `millrace quorum add-controller --config FILE` for each, " +
      "and restart every node with all three in controller.quorum.bootstrap.servers";
  return needsUpgrade ? `run \`millrace quorum upgrade\`, then ${add}` : add;
}

function* addressRisks({ brokers }: ClusterState): Generator<Risk> {
  for (const { id, unreachableAt } of brokers) {
    if (unreachableAt === undefined) continue;
    const what = `node ${id} is in service, but cannot be reached from here at ${unreachableAt}`;
    const check = "check its --host or advertised.listeners, its TLS certificate, and the network";
    yield { kind: "at risk", what, advice: `start it if it has stopped; else ${check}` };
  }
}

function* sicknessRisks({ quorum }: ClusterState): Generator<Risk> {
  for (const { brokerId, symptom } of quorum?.sickBrokers ?? []) {
    const what = `node ${brokerId} is sick, and the others avoid it where they can: ${symptomText(symptom)}`;
    yield { kind: "at risk", what, advice: sicknessAdvice(symptom) };
  }
}

function* partitionRisks(state: ClusterState): Generator<Risk> {
  const { brokers, partitions } = state;
  const leaderless = partitions.filter(({ leader }) => leader < 0);
  if (leaderless.length > 0) {
    const what = `${counted(leaderless)} no leader: reads and writes fail`;
    yield { kind: "down", what, advice: replicaAdvice(leaderless, state) };
  }
  const led = partitions.filter(({ leader }) => leader >= 0);
  const isShort = ({ addingReplicas = [], isr, minInSync, replicas }: PartitionState): boolean =>
    isr.length < effectiveMinIsr(minInSync, { addingReplicas, replicas });
  const short = led.filter(isShort);
  if (short.length > 0) {
    const what = `${counted(short)} fewer replicas in sync than min.insync.replicas: acks=all fails`;
    yield { kind: "down", what, advice: replicaAdvice(short, state) };
  }
  const lagging = led.filter((each) => !isShort(each) && each.isr.length < each.replicas.length);
  if (lagging.length > 0) {
    const what = `${counted(lagging)} replicas that are not in sync`;
    yield { kind: "at risk", what, advice: replicaAdvice(lagging, state) };
  }
  const services = serviceCountOf(brokers.filter(({ isInService }) => isInService));
  if (services < 2) return;
  const single = led.filter(({ replicas }) => replicas.length === 1);
  if (single.length > 0) {
    const what = `${counted(single)} one replica: when its broker stops, reads and writes fail`;
    const topic = `--topic ${single[0]!.topic ?? "NAME"} --replication-factor ${Math.min(services, 3)}`;
    yield { kind: "at risk", what, advice: `for each topic \`millrace topics --alter ${topic}\`` };
  }
  const tight = led.filter(
    ({ isr, minInSync, replicas }) =>
      replicas.length > 1 && isr.length === replicas.length && replicas.length <= minInSync,
  );
  if (tight.length > 0) {
    const what = `${counted(tight)} no more replicas than min.insync.replicas: all must run for acks=all`;
    yield { kind: "at risk", what, advice: "give them more replicas, or lower min.insync.replicas" };
  }
}

/** An impaired replica can be in the ISR, so the metadata does not show it. */
function* replicaRisks({ quorum }: ClusterState): Generator<Risk> {
  for (const { brokerId, impairment, replicas } of quorum?.impairedBrokers ?? []) {
    const which = replicas === 1 ? "a replica" : `${replicas} replicas`;
    const what = `node ${brokerId} has ${which} that should not lead: ${impairmentText(impairment)}`;
    yield { kind: "at risk", what, advice: `see the log or /health of node ${brokerId}` };
  }
}

/** Several brokers on a machine fail together. A cluster that has only one machine has no choice, and is not warned. */
function* hostRisks({ brokers, partitions, quorum }: ClusterState): Generator<Risk> {
  const sharing = new HostSharing(brokers);
  if (sharing.hostCount < 2) return;
  const movable = partitions.filter(({ replicas }) => sharing.hasRoomFor(replicas));
  if (movable.length > 0) {
    const what = `${counted(movable)} replicas that share a host, although another host has none`;
    const advice = sharing.areRacksHosts ? "run" : "give each host one broker.rack of its own, then run";
    yield { kind: "at risk", what, advice: `${advice} \`millrace rebalance\`` };
  }
  const fragile = partitions.filter(
    ({ minInSync, replicas }) => !sharing.hasRoomFor(replicas) && sharing.isFragile(replicas, minInSync),
  );
  if (fragile.length > 0) {
    const what = `${counted(fragile)} replicas that share a host, whose loss leaves fewer than min.insync.replicas`;
    yield { kind: "at risk", what, advice: "add or undrain a broker on another machine, and rebalance" };
  }
  const voters = quorum?.voters.map(({ id }) => id) ?? [];
  if (!sharing.isFragile(voters, majorityOf(voters.length))) return;
  const what = `controllers ${distinct(sharing.largestGroup(voters)).join(", ")} share a host that the quorum needs`;
  yield { kind: "at risk", what, advice: 'move one: see "Several brokers on a machine" in docs/operate/sizing.md' };
}

/** Brokers with different names may well share a load balancer's host, but one without a name is an oversight. */
function* nameRisks({ brokers }: ClusterState): Generator<Risk> {
  for (const [host, neighbours] of Map.groupBy(brokers, (broker) => broker.host)) {
    const unnamed = neighbours.filter(({ machine }) => machine === host).map(({ id }) => id);
    if (host === undefined || unnamed.length === 0 || unnamed.length === neighbours.length) continue;
    const what = `only some brokers of ${host} have a machine.name, so they count as separate machines`;
    yield { kind: "at risk", what, advice: `set machine.name on ${nodesText(unnamed)} too` };
  }
}

/** The brokers of one service stop together, so they are warned like a single node. */
function serviceCountOf(brokers: readonly BrokerState[]): number {
  return new Set(brokers.map(({ firstId, id }) => firstId ?? id)).size;
}

/** Gives advice for the first detectable cause of leaderless or under-replicated partitions. */
function replicaAdvice(partitions: readonly PartitionState[], state: ClusterState): string {
  const { brokers, isQuorumHidden, quorum } = state;
  const brokerOf = (id: number): BrokerState | undefined => brokers.find((broker) => broker.id === id);
  const ids = distinct(partitions.flatMap(({ replicas }) => replicas));
  const away = ids.filter((id) => brokerOf(id)?.isInService !== true);
  // A dead broker stays in service until a controller fences it.
  const silent = ids.filter((id) => brokerOf(id)?.unreachableAt !== undefined);
  const ifStopped = `if ${silent.length === 1 ? "it has" : "they have"} stopped`;
  const toStart = [
    ...(away.length > 0 ? [bringBack(away, state)] : []),
    ...(silent.length > 0 ? [`${start(silent)} ${ifStopped}`] : []),
  ];
  if (toStart.length > 0) return toStart.join("; ");
  if (quorum === null && isQuorumHidden !== true) {
    return "bring back the controllers first: without them no leader is elected, and no ISR grows";
  }
  if (partitions.some(({ leader }) => leader < 0)) {
    const look = `no replica can lead: see the log or /health of ${nodesText(ids)} for a failed disk`;
    if (partitions.every(({ replicas }) => replicas.length === 1)) return look;
    return (
      `${look}. If the last leader's records are lost, stop it and run ` +
      "`millrace elect-leaders --election-type unclean --all-topic-partitions`, which may lose records"
    );
  }
  const behind = distinct(partitions.flatMap(({ isr, replicas }) => replicas.filter((id) => !isr.includes(id))));
  const isSick = (id: number): boolean => quorum?.sickBrokers?.some(({ brokerId }) => brokerId === id) === true;
  if (behind.length > 0 && behind.every(isSick)) return `that ends with the sickness of ${nodesText(behind)}`;
  return (
    `${nodesText(behind)} ${behind.length === 1 ? "is" : "are"} in service, but behind. That passes ` +
    "after a start or a reassignment; if it lasts, see the log or /health there, and replication throttles"
  );
}

/** "partition a-0 has", "3 partitions (a-0, a-1, b-0) have" */
function counted(partitions: readonly PartitionState[]): string {
  const named = partitions.filter(({ topic }) => topic !== null);
  const names = named.slice(0, NAMES_SHOWN_MAX).map(({ partition, topic }) => `${topic}-${partition}`);
  if (named.length > NAMES_SHOWN_MAX) names.push("...");
  const { length } = partitions;
  if (named.length === 0 && length === 1) return "a partition of a topic that you may not describe has";
  const others = named.length === 0 ? "" : `${length - named.length} `;
  if (named.length < length) names.push(`${others}in topics that you may not describe`);
  return length === 1 ? `partition ${names[0]} has` : `${length} partitions (${names.join(", ")}) have`;
}

function bringBack(ids: readonly number[], { brokers, quorum }: ClusterState): string {
  const running = ids.filter((id) => brokers.some((broker) => broker.id === id && broker.isRunning === true));
  const stopped = ids.filter((id) => !running.includes(id));
  // A starved node can miss every deadline, and still run.
  const isSick = quorum?.sickBrokers?.some(({ brokerId }) => stopped.includes(brokerId)) === true;
  const unlessSick = isSick ? ", unless it runs and is only too sick to respond" : "";
  const advice = "see its log or /health for a disk that is full, stalled or failed, or a lost controller";
  const parts = running.map((id) => `node ${id} runs: ${advice}`);
  return (stopped.length > 0 ? [start(stopped) + unlessSick, ...parts] : parts).join("; ");
}

function start(ids: readonly number[]): string {
  return `start ${nodesText(ids)}`;
}

function nodesText(ids: readonly number[]): string {
  return `node${ids.length === 1 ? "" : "s"} ${ids.join(", ")}`;
}

function distinct(ids: readonly number[]): number[] {
  return [...new Set(ids)].sort((one, other) => one - other);
}
