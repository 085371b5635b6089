import type { Uuid } from "../../../core/base/uuid.ts";
import { TAKE_OVER } from "../../../core/config/remote_settings.ts";
import { DiskFault } from "../../../core/model/errors.ts";
import { ObjectStoreError } from "../../../io/object_store.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { Challenge } from "./challenge.ts";
import { claimEvent } from "./claims.ts";
import type { Claims } from "./claims.ts";
import { directoryIdentity, locationOf, locationText, readOwnerFile, writeOwnerFile } from "./owner_file.ts";
import type { OwnerFile } from "./owner_file.ts";
import { SegmentState } from "../catalog/remote_segment.ts";
import { sharedRun } from "../shared_run.ts";
import type { TierContext } from "../tier_context.ts";
import { recoveriesOf } from "../../metadata/configs/tiered_topics.ts";
import type { OwnerMarker } from "./store_notes.ts";

/** Names a partition whose remote records the store lacks. `isStrict`: also if the catalog lacks them. */
export type FindLacking = (isStrict: boolean) => Promise<string | null>;

export const TAKE_OVER_ADVICE = `start one node once with --take-over (${TAKE_OVER}=true)`;

const AWAITING_OWNER = "this node may be a snapshot, and waits for a running owner of the store to respond";
const LATE_WRITE_INTERVALS = 10;
const REMEMBERED_CLAIMS = 16;

/**
 * Ownership: whether this node may write to the store, delete there, and rely on it to delete local segments.
 * It may when all of these hold:
 *
 *   the store is ours       it has the marker whose ID the catalog or `millrace.remote` records
 *   the history is current  the marker names a claim of this catalog; owners replace it regularly
 *   the node is no copy     `millrace.remote` was written in this directory and no other owner runs, or an owner
 *                           has put this process's claim into the marker, which shows that they share one catalog
 *
 * Owner: the Tier. Errors: promises reject with KafkaError, and leave the last verdict as it is.
 */
export class Ownership {
  /** Why this node is read-only; null for an owner, and before the first check. */
  refusal: string | null = null;
  /** Rises whenever another cluster may have taken topics over. */
  generation = 0;
  /** Checks ownership against the store now. */
  readonly check = sharedRun(() => this.#check());
  readonly #context: TierContext;
  readonly #catalog: Catalog;
  readonly #findLacking: FindLacking;
  readonly #directory: string;
  readonly #challenge: Challenge;
  /** The last process of this directory may still run elsewhere. */
  #mayBeSnapshot: boolean;
  #file: OwnerFile | null;
  #isFileStale = false;
  #isOwner = false;
  #takesOver: boolean;
  /** The last claim that this process appended. */
  #ownClaim: Uuid | null = null;
  #marked: { readonly claim: Uuid; readonly sinceMs: number } | null = null;
  #checkedAtMs = -Infinity;

  /** Throws DiskFault. */
  constructor(context: TierContext, catalog: Catalog, findLacking: FindLacking, mayBeSnapshot: boolean) {
    const { dir, environment } = context.host;
    this.#context = context;
    this.#catalog = catalog;
    this.#findLacking = findLacking;
    this.#challenge = new Challenge(context);
    this.#mayBeSnapshot = mayBeSnapshot;
    this.#directory = directoryIdentity(environment.disk, dir);
    this.#file = readOwnerFile(environment.disk, dir);
    this.#takesOver = context.settings.takesOver;
  }

  get isOwner(): boolean {
    return this.#isOwner;
  }

  /** The refusal ends by itself, unless an owner responds. */
  get isWaiting(): boolean {
    return this.refusal === AWAITING_OWNER;
  }

  get isCopy(): boolean {
    return this.#file !== null && this.#file.directory !== this.#directory;
  }

  get storeId(): Uuid | null {
    return this.#file?.storeId ?? null;
  }

  /** An owner checks the store only once per task interval, unless another node awaits confirmation. */
  async poll(): Promise<void> {
    const { clock, intervalMs } = this.#context;
    const { ids } = await this.#catalog.claims();
    const isFresh = clock.monotonicMs() - this.#checkedAtMs < intervalMs;
    if (!this.#isOwner || !isFresh || ids.at(-1) !== this.#marked?.claim) await this.check();
    if (!this.#isOwner) return;
    await this.#challenge.respond(this.storeId!, () => {
      this.generation++;
      return this.renew();
    });
  }

  /** Rejects unless this node is an owner. Required before a deletion, and before a copy counts as finished. */
  async confirm(): Promise<void> {
    await this.check();
    if (!this.#isOwner) throw new ObjectStoreError(this.refusal!);
  }

  /** Outdates every copy of this cluster's disks that exists now. */
  renew(): Promise<void> {
    this.#ownClaim = null;
    return this.confirm();
  }

  async #check(): Promise<void> {
    this.refusal = await this.#findRefusal();
    if (this.#isOwner && this.refusal !== null) this.generation++;
    this.#isOwner = this.refusal === null;
    this.#checkedAtMs = this.#context.clock.monotonicMs();
    if (this.#isOwner) this.#takesOver = this.#mayBeSnapshot = false;
  }

  async #findRefusal(): Promise<string | null> {
    const { clock, notes, settings } = this.#context;
    const beganMs = clock.monotonicMs();
    const storeId = (await this.#catalog.claims()).storeId ?? this.storeId ?? (await this.#storeIdOfTopics());
    const marker = storeId && (await notes.owner(storeId).read());
    if (storeId === null || marker === null) return this.#createMarker(storeId);
    // Read the claims after the marker, because its writer appends the claim first.
    const { ids, storeId: recorded } = await this.#catalog.claims();
    const isKnown = ids.includes(marker.claim) || this.#file?.claims.includes(marker.claim) === true;
    if (!isKnown && !this.#takesOver) {
      const writer = `node ${marker.nodeId} of cluster ${marker.clusterId} at ${marker.time}`;
      return (
        `${locationText(settings)} was last claimed by ${writer}, and this node's data is an older or ` +
        `separate copy. If that cluster is gone for good, ${TAKE_OVER_ADVICE}`
      );
    }
    if (!this.#isOwner && !this.#takesOver && this.#isOutdated(marker, ids)) {
      return (
        `${locationText(settings)} is an old copy of this cluster's store, from ${marker.time}: use ` +
        `the current one. If that is lost, ${TAKE_OVER_ADVICE}`
      );
    }
    const ownAt = this.#ownClaim === null ? -1 : ids.indexOf(this.#ownClaim);
    const isConfirmed = ownAt >= 0 && ids.indexOf(marker.claim) >= ownAt;
    const isOriginal = !this.isCopy && this.storeId === storeId;
    const isAdmitted = this.#takesOver || isConfirmed;
    const isWaiting =
      !isAdmitted && isOriginal && this.#mayBeSnapshot && !(await this.#challenge.hasExpired(storeId, beganMs));
    const isTrusted = isAdmitted || (isOriginal && !isWaiting);
    const isDue = isTrusted && this.#marked?.claim === marker.claim && this.#context.isStale(this.#marked.sinceMs);
    const latest = ownAt < 0 || isDue ? await this.#appendClaim() : ids.at(-1)!;
    if (!isTrusted) return isWaiting ? AWAITING_OWNER : this.#notConfirmed();
    await this.#remember(storeId, [...new Set([marker.claim, ...ids.slice(-REMEMBERED_CLAIMS), latest])], marker);
    if ((recorded ?? (await this.#recordStore(storeId)).storeId) !== storeId) return this.#notConfirmed();
    if (latest !== marker.claim) await this.#writeMarker(storeId, latest);
    if (latest !== this.#marked?.claim) this.#marked = { claim: latest, sinceMs: this.#context.clock.monotonicMs() };
    return null;
  }

  /** Owners overwrite each other's markers, so a late write may set it back a little. */
  #isOutdated({ claim, time }: OwnerMarker, ids: readonly Uuid[]): boolean {
    const seen = this.#file?.marker;
    if (seen === undefined || !ids.includes(claim) || ids.indexOf(claim) >= ids.indexOf(seen.claim)) return false;
    return Date.parse(seen.time) - Date.parse(time) > LATE_WRITE_INTERVALS * this.#context.intervalMs;
  }

  /** A new node must not begin a second ownership while the others repair a lost catalog. */
  async #storeIdOfTopics(): Promise<Uuid | null> {
    const { host, notes } = this.#context;
    for (const id of await notes.topicIds()) {
      const topic = host.image.topicById(id);
      const note = topic && (await notes.topic(id).read());
      if (note?.storeId != null && note.recoveries === recoveriesOf(topic!.partitions)) return note.storeId;
    }
    return null;
  }

  /** If nodes race here, possibly in different stores, the first to reach the catalog wins. */
  async #createMarker(known: Uuid | null): Promise<string | null> {
    const { host, notes, settings } = this.#context;
    if (known !== null && !this.#takesOver) {
      const before = this.#file?.location == null ? "" : ` It last used ${locationText(this.#file.location)}.`;
      return (
        `${locationText(settings)} is not this cluster's store: it lacks ` +
        `${notes.owner(known).key}.${before} Correct the bucket, prefix or mount. If this store is ` +
        `meant, ${TAKE_OVER_ADVICE}`
      );
    }
    if (this.isCopy && !this.#takesOver) return this.#notConfirmed();
    const lacking = await this.#findLacking(known !== null);
    if (lacking !== null) {
      return (
        `${locationText(settings)} has none of the remote segments of ${lacking}: correct the bucket, ` +
        "prefix or mount. If they are lost, delete the records before the earliest local offset"
      );
    }
    const claim = this.#ownClaim ?? (await this.#appendClaim());
    const storeId = known ?? claim;
    await this.#writeMarker(storeId, claim);
    // No other node could confirm this one after a restart, so the file has to be durable.
    const file = { directory: this.#directory, storeId, claims: [claim], location: locationOf(settings) };
    await writeOwnerFile(host.environment.disk, host.dir, file);
    this.#file = file;
    if ((await this.#recordStore(storeId)).storeId === storeId) return null;
    await notes.owner(storeId).remove();
    return this.#notConfirmed();
  }

  #notConfirmed(): string {
    const what = this.isCopy ? "was restored, copied or moved" : "is new";
    return (
      `this data directory ${what}, and no running node of its cluster owns ` +
      `${locationText(this.#context.settings)}. If the original is gone for good, ${TAKE_OVER_ADVICE}`
    );
  }

  async #appendClaim(): Promise<Uuid> {
    const { clock, host } = this.#context;
    const id = host.environment.random.uuid();
    await this.#catalog.claims(claimEvent(id, host.nodeId, clock.wallMs()));
    return (this.#ownClaim = id);
  }

  #recordStore(id: Uuid): Promise<Claims> {
    return this.#catalog.claims({ kind: "updated", id, state: SegmentState.COPY_FINISHED });
  }

  #writeMarker(storeId: Uuid, claim: Uuid): Promise<void> {
    const { clock, host, notes } = this.#context;
    const time = new Date(clock.wallMs()).toISOString();
    return notes.owner(storeId).write({ claim, clusterId: host.clusterId, nodeId: host.nodeId, time });
  }

  /** A full disk must not stop the copying that frees it, so the next check writes the file again. */
  async #remember(storeId: Uuid, claims: readonly Uuid[], marker: OwnerMarker): Promise<void> {
    const { host, settings } = this.#context;
    const isKnown = claims.every((claim) => this.#file?.claims.includes(claim));
    if (isKnown && !this.#isFileStale && !this.isCopy && this.storeId === storeId) return;
    this.#file = { directory: this.#directory, storeId, claims, marker, location: locationOf(settings) };
    this.#isFileStale = true;
    try {
      await writeOwnerFile(host.environment.disk, host.dir, this.#file);
      this.#isFileStale = false;
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
    }
  }
}
