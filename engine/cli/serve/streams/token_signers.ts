import type { Credentials } from "../../../cluster/client/sasl_login.ts";
import { storedToken, storedTokens } from "../../../cluster/metadata/preserved.ts";
import type { StoredToken } from "../../../cluster/metadata/preserved.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { formatPrincipal } from "../../../core/model/principal.ts";
import type { Principal } from "../../../core/model/principal.ts";
import {
  createDelegationTokenRequest,
  createDelegationTokenResponse,
} from "../../../core/wire/api/38_create_delegation_token.ts";
import { HttpRefusal } from "../../../embed/http/reply.ts";
import type { Streams } from "../../../embed/http/streams.ts";
import { TOKEN_MS_MAX } from "../../../embed/http/tokens.ts";
import { sleep } from "../../../io/async/wait.ts";
import type { Broker } from "../../../server/kafka/broker.ts";
import type { AuthSettings } from "../../../server/kafka/authenticator.ts";
import { tokenHmac, tokenSettings } from "../../../server/security/delegation_tokens.ts";

interface Signer {
  readonly id: string;
  readonly secret: Uint8Array;
}

/** The first use of a new token may be at a node that has not heard of its signer yet. */
const SPREAD_MS = 250;
const SCRAM = ["SCRAM-SHA-512", "SCRAM-SHA-256"] as const;

/**
 * A browser's token is signed with the password of a delegation token of the user who asked for it. So every node can
 * verify it and log in as that user, and expiring the delegation token revokes it. The browser never sees the password.
 */
export class TokenSigners {
  readonly #broker: Broker;
  readonly #auth: AuthSettings | undefined;
  /** By owner. */
  readonly #creating = new Map<string, Promise<void>>();

  constructor(broker: Broker, auth: AuthSettings | undefined) {
    this.#broker = broker;
    this.#auth = auth;
  }

  /** Returns a signer that is valid until `untilMs`. A new one is created through the owner's connection. */
  async of(principal: Principal, untilMs: number, streams: Streams): Promise<Signer> {
    const owner = formatPrincipal(principal);
    const settings = tokenSettings(this.#broker.store.config);
    if (settings === null || this.#mechanism === undefined) {
      throw new HttpRefusal(501, "tokens need delegation.token.secret.key and SCRAM on the listener: set both");
    }
    if (untilMs - this.#broker.clock.wallMs() > Math.min(settings.periodMsMax, settings.lifetimeMsMax) / 2) {
      throw new HttpRefusal(400, "expiresIn: give at most half the lifetime of the broker's delegation tokens");
    }
    const find = (): StoredToken | undefined =>
      storedTokens(this.#broker.store.image).find((each) => each.owner === owner && isSigner(each, untilMs));
    const create = (): Promise<void> => this.#create(principal, streams).finally(() => this.#creating.delete(owner));
    await (this.#creating.get(owner) ?? (find() ? null : this.#creating.getOrInsertComputed(owner, create)));
    const token = find();
    if (token === undefined) throw new HttpRefusal(503, "this node is behind the cluster: retry, or use another node");
    return { id: token.tokenId, secret: tokenHmac(token, settings) };
  }

  /** Null unless the signer is valid now. */
  secretOf(id: string): Uint8Array | null {
    const { clock, store } = this.#broker;
    const token = storedToken(store.image, id);
    const settings = tokenSettings(store.config);
    if (token === null || settings === null || this.#mechanism === undefined) return null;
    return isSigner(token, clock.wallMs()) ? tokenHmac(token, settings) : null;
  }

  isValid(id: string): boolean {
    const token = storedToken(this.#broker.store.image, id);
    return token !== null && isSigner(token, this.#broker.clock.wallMs());
  }

  loginOf(id: string): Credentials {
    const password = Buffer.from(this.secretOf(id) ?? []).toString("base64");
    return { mechanism: this.#mechanism!, user: id, password, isToken: true };
  }

  get #mechanism(): (typeof SCRAM)[number] | undefined {
    return SCRAM.find((name) => this.#auth?.sasl?.mechanisms.has(name));
  }

  async #create({ name, type }: Principal, { session }: Streams): Promise<void> {
    const { cluster } = await session.backend.link();
    const { errorCode } = await cluster.any(
      { request: createDelegationTokenRequest, response: createDelegationTokenResponse },
      {
        ownerPrincipalType: null,
        ownerPrincipalName: null,
        renewers: [{ principalType: type, principalName: name }],
        maxLifetimeMs: 2 * TOKEN_MS_MAX,
      },
    );
    if (errorCode !== ErrorCode.NONE) throw new KafkaError(errorCode as ErrorCode, "no delegation token was created");
    await sleep(this.#broker.clock, SPREAD_MS);
  }
}

/** A signer is marked by having its owner as the only renewer. Any other renewer could read its password. */
function isSigner({ expirationTimestamp, maxTimestamp, owner, renewers }: StoredToken, atMs: number): boolean {
  return renewers.length === 1 && renewers[0] === owner && Math.min(expirationTimestamp, maxTimestamp) >= atMs;
}
