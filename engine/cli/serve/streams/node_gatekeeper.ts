import type { Credentials } from "../../../cluster/client/sasl_login.ts";
import { storedToken } from "../../../cluster/metadata/preserved.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { ANONYMOUS, USER, parsePrincipal } from "../../../core/model/principal.ts";
import type { Principal } from "../../../core/model/principal.ts";
import type { StreamAccess, StreamAction, StreamTokenOptions } from "../../../embed/http/api.ts";
import type { Admission, Gatekeeper } from "../../../embed/http/handler.ts";
import { HttpRefusal } from "../../../embed/http/reply.ts";
import type { Reply } from "../../../embed/http/reply.ts";
import type { Streams } from "../../../embed/http/streams.ts";
import { claimsOf, signToken, verifyToken } from "../../../embed/http/tokens.ts";
import type { Claims } from "../../../embed/http/tokens.ts";
import { hmac } from "../../../io/crypto/hmac.ts";
import type { Soon } from "../../../io/disk.ts";
import { Logins } from "../../../registry/logins.ts";
import { RegistryCode, RegistryError } from "../../../registry/state/errors.ts";
import type { Broker } from "../../../server/kafka/broker.ts";
import { credentialStamp, watchCredential } from "../../../server/kafka/credential_watch.ts";
import type { IsValid } from "../../../server/kafka/credential_watch.ts";
import type { AuthSettings } from "../../../server/kafka/authenticator.ts";
import { isFromBrowser } from "../../../server/net/http.ts";
import type { Need } from "../../../server/security/authorizer.ts";
import { DELETE_TOPIC, READ_TOPIC, WRITE_TOPIC } from "../../../server/security/needs.ts";
import { entranceOf } from "../../../tools/ui/entrance.ts";
import { TokenSigners } from "./token_signers.ts";
import { UserStreams } from "./user_streams.ts";

interface Caller {
  readonly principal: Principal;
  readonly login: Credentials | null;
  readonly isValid: IsValid;
}

const NOBODY: Caller = { principal: ANONYMOUS, login: null, isValid: () => true };
/** Every write has a condition, which reads. */
const NEEDS: Readonly<Record<StreamAction, readonly Need[]>> = {
  read: [READ_TOPIC],
  create: [WRITE_TOPIC, READ_TOPIC],
  append: [WRITE_TOPIC, READ_TOPIC],
  delete: [DELETE_TOPIC, WRITE_TOPIC, READ_TOPIC],
};

/** Admits the users of a node's listener, by their password or by a token that one of them has asked for. */
export class NodeGatekeeper implements Gatekeeper {
  readonly #broker: Broker;
  readonly #addressOf: (request: Request) => string | undefined;
  readonly #auth: AuthSettings | undefined;
  readonly #users: UserStreams;
  readonly #signers: TokenSigners;
  /** Null if no listener asks for a login. */
  readonly #logins: Logins | null;

  constructor(broker: Broker, host: string, addressOf: (request: Request) => string | undefined) {
    const { clock, logger, store } = broker;
    const entrance = entranceOf(store.config.listeners, host);
    const auth = broker.listenerAuth.get(entrance.listener);
    this.#broker = broker;
    this.#addressOf = addressOf;
    this.#auth = auth;
    this.#users = new UserStreams(broker, entrance);
    this.#signers = new TokenSigners(broker, auth);
    this.#logins = entrance.entry === "password" ? new Logins({ auth: auth!, clock, logger }) : null;
  }

  admit(request: Request, access: StreamAccess, token: string | null): Soon<Admission> {
    const admissionOf = (caller: Caller): Soon<Admission> => {
      const setsExpiry =
        access.action === "create" && ["stream-ttl", "stream-expires-at"].some((name) => request.headers.has(name));
      this.#authorize(request, caller, access.topic, setsExpiry ? "delete" : access.action);
      const admit = (streams: Streams): Admission => ({ streams, isValid: caller.isValid });
      const opened = this.#users.of(caller.login);
      return opened instanceof Promise ? opened.then(admit) : admit(opened);
    };
    if (
      this.#logins === null &&
      this.#broker.listenerAuth.size > 0 &&
      this.#broker.listenerAuth.values().some(({ asks }) => asks)
    ) {
      throw new HttpRefusal(
        403,
        "the broker has begun to ask for client certificates, which this port cannot: use Kafka's protocol",
      );
    }
    if (token !== null) return admissionOf(this.#ownerOf(token, access));
    return this.#logins === null ? admissionOf(NOBODY) : this.#logIn(request, this.#logins).then(admissionOf);
  }

  async issueToken(request: Request, body: Uint8Array): Promise<Reply> {
    const caller = this.#logins === null ? NOBODY : await this.#logIn(request, this.#logins);
    let claims: Claims;
    try {
      claims = claimsOf(JSON.parse(Buffer.from(body).toString()) as StreamTokenOptions, this.#broker.clock.wallMs());
    } catch (error) {
      throw new HttpRefusal(400, error instanceof UsageError ? error.message : "send the options as JSON");
    }
    for (const action of claims.actions) this.#authorize(request, caller, claims.topic, action);
    const { id, secret } =
      caller.login === null
        ? { id: "", secret: this.#openSecret }
        : await this.#signers.of(caller.principal, claims.expiresAtMs, await this.#users.of(caller.login));
    // The token must not be tied to a password that was set while its signer was being created.
    if (!caller.isValid()) throw new HttpRefusal(401, "the password has changed: log in with the new one");
    const login = caller.login && this.#sealed(caller.login.mechanism, caller.principal.name, secret);
    const token = signToken({ ...claims, signer: id, ...(login && { login }) }, secret);
    const text = JSON.stringify({ token, expiresAt: new Date(claims.expiresAtMs).toISOString() });
    return { status: 200, headers: { "content-type": "application/json" }, body: text };
  }

  sweep(): void {
    this.#users.sweep();
  }

  close(): Promise<void> {
    return this.#users.close();
  }

  /** Without logins anyone may do anything, so it need not be secret. Tokens work, so that pages need no change. */
  get #openSecret(): Uint8Array {
    return Buffer.from(this.#broker.store.clusterId);
  }

  #ownerOf(token: string, access: StreamAccess): Caller {
    const { clock, store } = this.#broker;
    const secretOf = (id: string) => (this.#logins === null ? this.#openSecret : this.#signers.secretOf(id));
    const { expiresAtMs, login, signer = "" } = verifyToken(token, access, clock.wallMs(), secretOf);
    const isInTime = (): boolean => clock.wallMs() < expiresAtMs;
    if (this.#logins === null) return { ...NOBODY, isValid: isInTime };
    const principal = parsePrincipal(storedToken(store.image, signer)!.owner);
    if (login === undefined || login.seal !== this.#sealed(login.mechanism, principal.name, secretOf(signer)!)?.seal) {
      throw new HttpRefusal(401, "the token has ended with its user's password: get a new one");
    }
    const isUnchanged = watchCredential(this.#auth!, login.mechanism, principal.name);
    const isValid = (): boolean => isInTime() && isUnchanged() && this.#signers.isValid(signer);
    return { principal, login: this.#signers.loginOf(signer), isValid };
  }

  /** A token can be read by its holder, so it has the credential's stamp only under the signer's secret. */
  #sealed(mechanism: string, user: string, secret: Uint8Array): Claims["login"] {
    const stamp = credentialStamp(this.#auth!, mechanism, user);
    if (stamp === null) return undefined;
    return { mechanism, seal: Buffer.from(hmac("sha256", secret, stamp)).toString("base64url") };
  }

  async #logIn(request: Request, logins: Logins): Promise<Caller> {
    const header = request.headers.get("authorization");
    const peer = this.#peerOf(request);
    const login = header === null ? null : await logins.loginOf(header, peer).catch(asBusy);
    if (login !== null) {
      return { principal: { type: USER, name: login.user }, login: login.credentials, isValid: login.isValid };
    }
    if (header !== null) this.#broker.logger.warn("a login to the port for streams failed", { peer });
    // A browser would ask for a password, and then send it with every request.
    const challenge = isFromBrowser(request) ? {} : { "www-authenticate": 'Basic realm="Millrace", charset="UTF-8"' };
    throw new HttpRefusal(401, "give the name and password of a user of the broker, or a token", challenge);
  }

  /** A client must not escape an ACL for its address by closing the connection early. */
  #peerOf(request: Request): string {
    const address = this.#addressOf(request);
    if (address === undefined) throw new HttpRefusal(400, "the connection has closed: wait for the response");
    return address;
  }

  /** Brokers see only this node's address, so the ACLs for the client's are checked here. */
  #authorize(request: Request, { principal }: Caller, topic: string, action: StreamAction): void {
    const permissions = this.#broker.access?.authorizer.permissionsOf(principal, this.#peerOf(request));
    if (permissions === undefined || NEEDS[action].every((need) => permissions.allow(need, topic))) return;
    throw new HttpRefusal(403, `${principal.name} is not authorized to do this with ${topic}: see \`millrace acls\``);
  }
}

function asBusy(error: unknown): never {
  const isBusy = error instanceof RegistryError && error.code === RegistryCode.TOO_MANY_REQUESTS;
  throw isBusy ? new HttpRefusal(429, "too many logins at once: retry in a moment") : error;
}
