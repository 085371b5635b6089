import { isSameData } from "../../core/base/same_data.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { BrokerImage, EndpointImage, FeatureRange, MetadataImage } from "../metadata/image.ts";
import { METADATA_VERSION_FEATURE } from "../metadata/image.ts";
import { Refusal, stepOf } from "../metadata/plans/plan.ts";
import type { Plan } from "../metadata/plans/plan.ts";
import { recordsDirectories, registerBrokerVersion } from "../metadata/record_versions.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import type { ClusterView } from "./cluster_view.ts";
import { LOST_DIRECTORY, isUndecidedDirectory } from "./directories.ts";
import { replaceIncarnation } from "./membership.ts";
import type { IncarnationEnd } from "./membership.ts";

/** The internal form of a BrokerRegistration (62) request. */
export interface BrokerRegistration {
  readonly brokerId: number;
  readonly clusterId: string;
  /** New at every start of a broker. */
  readonly incarnationId: Uuid;
  readonly endpoints: readonly EndpointImage[];
  readonly features: readonly FeatureRange[];
  readonly rack: string | null;
  readonly logDirs: readonly Uuid[];
  /** The epoch in its clean-shutdown marker; -1: there was none. */
  readonly previousEpoch: number;
  /** An epoch whose process this one knows to have ended, although not cleanly. Absent or -1: none. */
  readonly endedEpoch?: number;
  /** An epoch in which it fsynced all that it acknowledged, by its own files (WitnessNotes). Absent or -1: none. */
  readonly fsyncedEpoch?: number;
  /** The highest leader epoch in its logs, if it has replicas but no metadata log. Otherwise absent or -1. */
  readonly forgottenEpoch?: number;
}

/** Whether the registration names all directories of the registered process. A copy of them does too. */
export function hasDirectoriesOf(known: BrokerImage, { logDirs }: BrokerRegistration): boolean {
  return known.logDirs.length > 0 && known.logDirs.every((directory) => logDirs.includes(directory));
}

/** Whether the new process has proof that the registered one has ended. No copy of a running broker's disk has it. */
export function hasOutlived(known: BrokerImage, { endedEpoch, previousEpoch }: BrokerRegistration): boolean {
  return previousEpoch === known.epoch || endedEpoch === known.epoch;
}

export interface RegistrationContext {
  readonly clusterId: string;
  /** Whether the currently registered incarnation has an unexpired session. */
  readonly isAlive: boolean;
  /** Where the record of the next step goes. */
  readonly nextOffset: () => number;
}

export interface PlannedRegistration {
  readonly brokerEpoch: number;
  readonly isNewIncarnation: boolean;
}

/**
 * Registers a broker, fenced until it catches up. Its epoch is the record's offset and therefore unique. The same
 * incarnation may register again with other endpoints, and keeps its epoch. The registration record is the last step,
 * unless the log already has it. Throws Refusal before the first.
 */
export function* registerBroker(
  view: ClusterView,
  registration: BrokerRegistration,
  context: RegistrationContext,
): Generator<Plan<never>, PlannedRegistration> {
  const { brokerId, incarnationId } = registration;
  const { image } = view;
  const known = view.broker(brokerId);
  const isNewIncarnation = known?.incarnationId !== incarnationId;
  checkRegistration(view, registration, context);
  const logDirs = recordsDirectories(image.metadataVersion) ? [...registration.logDirs] : [];
  // A broker retries when the quorum is slow, and a record for each retry would slow it further.
  if (!isNewIncarnation && isUnchanged(known, { ...registration, logDirs })) {
    return { brokerEpoch: known.epoch, isNewIncarnation };
  }
  if (isNewIncarnation && known !== undefined) yield* replaceIncarnation(view, brokerId, endOf(known, registration));
  const brokerEpoch = isNewIncarnation ? context.nextOffset() : known!.epoch;
  const version = registerBrokerVersion(image.metadataVersion);
  yield stepOf({
    kind: "registerBroker",
    version,
    value: {
      brokerId,
      isMigratingZkBroker: false,
      incarnationId,
      brokerEpoch,
      endPoints: registration.endpoints.map((endpoint) => ({ ...endpoint })),
      features: registration.features.map((range) => ({ ...range })),
      rack: registration.rack,
      fenced: isNewIncarnation || known!.fenced,
      inControlledShutdown: !isNewIncarnation && known!.inControlledShutdown,
      logDirs,
      cordonedLogDirs: null,
    },
  });
  return { brokerEpoch, isNewIncarnation };
}

/** Throws Refusal. */
export function checkRegistration(
  view: ClusterView,
  registration: BrokerRegistration,
  context: Pick<RegistrationContext, "clusterId" | "isAlive">,
): void {
  const { brokerId, incarnationId } = registration;
  if (registration.clusterId !== context.clusterId) {
    const text = `this is cluster ${context.clusterId}, not ${registration.clusterId}`;
    throw new Refusal(ErrorCode.INCONSISTENT_CLUSTER_ID, text);
  }
  if (view.broker(brokerId)?.incarnationId !== incarnationId && context.isAlive) {
    const text = `another broker ${brokerId} is alive; if it was stopped just now, its session ends soon`;
    throw new Refusal(ErrorCode.DUPLICATE_BROKER_REGISTRATION, text);
  }
  if (recordsDirectories(view.image.metadataVersion)) checkDirectories(view, registration);
  checkFeatures(view.image, registration);
}

function endOf({ epoch }: BrokerImage, { fsyncedEpoch, previousEpoch }: BrokerRegistration): IncarnationEnd {
  if (previousEpoch === epoch) return "clean";
  return fsyncedEpoch === epoch ? "fsynced" : "unclean";
}

function isUnchanged(known: BrokerImage, registration: BrokerRegistration): boolean {
  const fields = ["endpoints", "features", "rack", "logDirs"] as const;
  return fields.every((name) => isSameData(known[name], registration[name]));
}

function checkDirectories(view: ClusterView, { brokerId, logDirs }: BrokerRegistration): void {
  const refuse = (text: string) => new Refusal(ErrorCode.INVALID_REGISTRATION, text);
  if (logDirs.length === 0) throw refuse("a broker needs a log directory");
  if (new Set(logDirs).size < logDirs.length) throw refuse("two log directories have the same id");
  for (const directory of logDirs) {
    if (isUndecidedDirectory(directory) || directory === LOST_DIRECTORY) {
      throw refuse(`the directory id ${directory} is reserved`);
    }
    for (const { id, logDirs: others } of view.brokers) {
      if (id !== brokerId && others.includes(directory)) {
        throw refuse(`directory ${directory} belongs to broker ${id}: was it copied?`);
      }
    }
  }
}

/** The broker must support every finalized feature level. A feature that it omits counts as unsupported. */
function checkFeatures(image: MetadataImage, { brokerId, features }: BrokerRegistration): void {
  const ranges = new Map(features.map((range) => [range.name, range]));
  if (!ranges.has(METADATA_VERSION_FEATURE)) {
    throw new Refusal(ErrorCode.INVALID_REGISTRATION, `a broker has to name ${METADATA_VERSION_FEATURE}`);
  }
  for (const name of new Set([...ranges.keys(), ...image.features.keys()])) {
    const level = image.features.get(name) ?? 0;
    const { minSupportedVersion: min, maxSupportedVersion: max } = ranges.get(name) ?? UNKNOWN_FEATURE;
    if (level >= min && level <= max) continue;
    const text = `${name} is at level ${level}, broker ${brokerId} knows ${min} to ${max}`;
    throw new Refusal(ErrorCode.UNSUPPORTED_VERSION, text);
  }
}

const UNKNOWN_FEATURE = { minSupportedVersion: 0, maxSupportedVersion: 0 };
