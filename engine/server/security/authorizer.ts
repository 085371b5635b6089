import type { Logger } from "../../io/logger.ts";
import { plainAddress } from "../../io/net.ts";
import { AclIndex } from "./acl_index.ts";
import type { ClientIdentity } from "./acl_index.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import {
  ALL_OPERATIONS,
  CLUSTER_NAME,
  NO_OPERATIONS,
  Operation,
  ResourceType,
  includesOperation,
} from "../../core/model/acl.ts";
import type { OperationSet } from "../../core/model/acl.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { TOPIC_NAME_LENGTH_MAX } from "../../core/model/limits.ts";
import type { AuthorizerSettings } from "../../core/config/authorizer_settings.ts";
import type { Principal } from "../../core/model/principal.ts";
import { formatPrincipal } from "../../core/model/principal.ts";
import { clientHostOf } from "../net/client_host.ts";
import { Turn } from "../../io/async/turn.ts";
import type { Clock } from "../../io/clock.ts";

/** A required permission: an operation on a resource type. */
export interface Need {
  readonly operation: Operation;
  readonly type: ResourceType;
}

/** The authorization error code for each resource type. */
export const DENIED: Readonly<Record<Need["type"], ErrorCode>> = {
  [ResourceType.ANY]: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  [ResourceType.TOPIC]: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  [ResourceType.GROUP]: ErrorCode.GROUP_AUTHORIZATION_FAILED,
  [ResourceType.CLUSTER]: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  [ResourceType.TRANSACTIONAL_ID]: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  [ResourceType.DELEGATION_TOKEN]: ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
  [ResourceType.USER]: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
};

/** The number of topics whose permissions a connection caches. The cache is cleared when full. */
const CACHED_TOPICS_MAX = 1_000;

const LOGGED_LENGTH_MAX = 500;
const NOT_LOADED = -1;
/** A change of up to half as many ACLs takes effect at once. It takes a few milliseconds. */
const STEPS_AT_ONCE = 1_000;
const STEPS_PER_CLOCK_CHECK = 32;

/**
 * Authorizes operations against the ACLs in the store's current metadata.
 *
 * Owner: the Broker, if authorization is enabled. Concurrency: see `catchUp`. Errors: none.
 */
export class Authorizer {
  readonly #image: () => MetadataImage;
  readonly #index: AclIndex;
  readonly #superUsers: ReadonlySet<string>;
  readonly #logger: Logger;
  #followed: MetadataImage | null = null;
  /** Grows whenever ACLs change. */
  #generation = NOT_LOADED;
  /** The change that `catchUp` is applying in turns. */
  #underWay: { readonly steps: Iterator<void>; readonly done: Promise<void> } | null = null;

  constructor(settings: AuthorizerSettings, image: () => MetadataImage, logger: Logger) {
    this.#image = image;
    this.#index = new AclIndex(settings);
    this.#superUsers = settings.superUsers;
    this.#logger = logger;
  }

  /** The result is valid until the connection's principal changes. */
  permissionsOf(principal: Principal, remoteAddress: string): Permissions {
    // Kafka formats a client address as "/10.0.0.1"; ACL hosts have no slash.
    const host = clientHostOf(plainAddress(remoteAddress)).slice(1);
    return new Permissions(this, principal, host);
  }

  /** A change invalidates cached results. It is negative until metadata loads; only super users have access then. */
  get generation(): number {
    if (this.#underWay !== null) {
      // Who cannot wait for the first ACLs must not be denied for lack of them.
      if (this.#generation === NOT_LOADED) advance(this.#underWay.steps, Infinity);
    } else if (this.#image() !== this.#followed) advance(this.#follow(this.#image()), Infinity);
    return this.#generation;
  }

  /**
   * Applies the current image's ACLs, many of them in turns, and resolves when they are in force. Null: they are now.
   * Meanwhile a decision is that of the old ACLs or of the new ones. Without this call, the next decision applies them
   * all at once.
   */
  catchUp(clock: Clock): Promise<void> | null {
    if (this.#underWay === null) return this.#begin(clock);
    const { done } = this.#underWay;
    if (this.#image().parts.preserved === this.#followed!.parts.preserved) return done;
    return done.then(() => this.#underWay?.done ?? this.#begin(clock) ?? undefined);
  }

  #begin(clock: Clock): Promise<void> | null {
    if (this.#image() === this.#followed) return null;
    const steps = this.#follow(this.#image());
    if (advance(steps, STEPS_AT_ONCE)) return null;
    const finish = async (): Promise<void> => {
      const turn = new Turn(clock);
      await turn.next();
      while (!advance(steps, STEPS_PER_CLOCK_CHECK)) if (turn.isOver) await turn.next();
    };
    this.#underWay = { steps, done: finish() };
    return this.#underWay.done;
  }

  *#follow(image: MetadataImage): Generator<void, void, undefined> {
    this.#followed = image;
    const dormantBefore = this.#index.dormantCount;
    for (const hasChanged of this.#index.followInSteps(image)) {
      if (hasChanged && this.#generation !== NOT_LOADED) this.#generation++;
      yield;
    }
    if (this.#generation === NOT_LOADED && image.position.offset >= 0) this.#generation++;
    this.#underWay = null;
    const count = this.#index.dormantCount;
    if (count <= dormantBefore) return;
    this.#logger.warn("ACLs with a CIDR range as host match no client until metadata.version is 4.4-IV1", { count });
  }

  isSuperUser(principal: string): boolean {
    return this.#superUsers.has(principal);
  }

  /** The index considers only ACLs, not super users. */
  get index(): AclIndex {
    return this.#index;
  }

  tellDenied({ host, principal }: ClientIdentity, operation: Operation, type: ResourceType, name: string): void {
    const shown = name.length > LOGGED_LENGTH_MAX ? `${name.slice(0, LOGGED_LENGTH_MAX)}...` : name;
    const about = `${NAMES_OF_TYPES.get(type)} ${shown}`;
    this.#logger.info(`denied: ${principal} is not authorized to ${NAMES_OF_OPERATIONS.get(operation)} ${about}`, {
      host,
    });
  }
}

/** Takes at most `count` steps, and returns whether none is left. */
function advance(steps: Iterator<void>, count: number): boolean {
  for (let taken = 0; taken < count; taken++) if (steps.next().done === true) return true;
  return false;
}

const NAMES_OF_TYPES = namesOf(ResourceType);
const NAMES_OF_OPERATIONS = namesOf(Operation);

/** As in "WRITE on TOPIC". */
export function needText({ operation, type }: Need): string {
  return `${NAMES_OF_OPERATIONS.get(operation)} on ${NAMES_OF_TYPES.get(type)}`;
}

function namesOf(codes: Readonly<Record<string, number>>): ReadonlyMap<number, string> {
  return new Map(Object.entries(codes).map(([name, code]) => [code, name]));
}

/**
 * The permissions of one connection's principal. Results are cached until ACLs change, so that a producer's next
 * request costs one lookup per topic.
 *
 * Owner: the connection. Errors: none.
 */
export class Permissions {
  readonly principal: Principal;
  readonly #authorizer: Authorizer;
  readonly #client: ClientIdentity;
  readonly #isSuperUser: boolean;
  #topics = new Map<string, OperationSet>();
  #generation = NOT_LOADED;
  #lastTopic: string | null = null;
  #lastAllowed = NO_OPERATIONS;

  constructor(authorizer: Authorizer, principal: Principal, host: string) {
    this.principal = principal;
    this.#authorizer = authorizer;
    this.#client = { principal: formatPrincipal(principal), host };
    this.#isSuperUser = authorizer.isSuperUser(this.#client.principal);
  }

  get isSuperUser(): boolean {
    return this.#isSuperUser;
  }

  /** Checks an operation that the client requested, and logs a denial. */
  allow(need: Need, name: string = CLUSTER_NAME): boolean {
    if (this.has(need, name)) return true;
    this.#authorizer.tellDenied(this.#client, need.operation, need.type, name);
    return false;
  }

  /** Checks without logging, as for filtering a response. */
  has({ operation, type }: Need, name: string = CLUSTER_NAME): boolean {
    return includesOperation(this.operations(type, name), operation);
  }

  operations(type: ResourceType, name: string): OperationSet {
    if (this.#isSuperUser) return ALL_OPERATIONS;
    const { generation } = this.#authorizer;
    // Most clients write to the same topic repeatedly.
    const isLast = name === this.#lastTopic && generation === this.#generation && type === ResourceType.TOPIC;
    return isLast ? this.#lastAllowed : this.#lookUp(type, name, generation);
  }

  #lookUp(type: ResourceType, name: string, generation: number): OperationSet {
    if (generation === NOT_LOADED) return NO_OPERATIONS;
    const isCacheable = type === ResourceType.TOPIC && name.length <= TOPIC_NAME_LENGTH_MAX;
    if (!isCacheable) return this.#authorizer.index.allowed(this.#client, type, name);
    if (generation !== this.#generation || this.#topics.size >= CACHED_TOPICS_MAX) {
      this.#topics = new Map();
      this.#generation = generation;
    }
    const allowed = this.#topics.get(name) ?? this.#authorizer.index.allowed(this.#client, type, name);
    this.#topics.set(name, allowed);
    this.#lastTopic = name;
    this.#lastAllowed = allowed;
    return allowed;
  }

  /** For a resource to which the ACLs of several names apply. It is not cached. */
  operationsUnderNames(type: ResourceType, names: readonly string[]): OperationSet {
    if (this.#isSuperUser) return ALL_OPERATIONS;
    if (this.#authorizer.generation === NOT_LOADED) return NO_OPERATIONS;
    return this.#authorizer.index.allowedUnderNames(this.#client, type, names);
  }

  /** Whether the operation is allowed on at least one possible resource of the type. */
  hasSomewhere({ operation, type }: Need): boolean {
    if (this.#isSuperUser) return true;
    if (this.#authorizer.generation === NOT_LOADED) return false;
    return this.#authorizer.index.isAllowedOnAny(this.#client, type, operation);
  }
}
