/** The handler that a program mounts in its own server. */
import { UsageError } from "../../core/model/errors.ts";
import { requireKnown } from "../../database/options.ts";
import { utf8Of } from "../../io/text_bytes.ts";
import { requireCount } from "../database/arguments.ts";
import { sessionOf } from "../database/database_handle.ts";
import type { StreamHandler, StreamHandlerOptions } from "./api.ts";
import { DEFAULT_LIMITS, Handler, ProgramError } from "./handler.ts";
import type { Admission, Gatekeeper, HandlerSettings } from "./handler.ts";
import { HttpRefusal } from "./reply.ts";
import { SitePolicy } from "./site_policy.ts";
import { Streams } from "./streams.ts";
import { claimsOf, signToken, verifyToken } from "./tokens.ts";

const LIMITS = ["maxBodyBytes", "maxRequests", "longPollTimeout", "requestTimeout"] as const;
const OPTIONS = ["authorize", "tokenSecret", "path", "origins", "hosts", ...LIMITS];
const SECRET_LENGTH_MIN = 32;

export function programHandler(database: object, options: StreamHandlerOptions): StreamHandler {
  const session = sessionOf(database);
  session.requireOpen();
  const settings = settingsOf(options);
  const { machine } = session.backend;
  const { authorize, tokenSecret } = options;
  const secret = tokenSecret === undefined ? null : utf8Of(tokenSecret);
  const streams = new Streams(session);
  const authorized: Admission = { streams, isValid: () => true };
  const decide = (verdict: unknown): Admission | Response => {
    if (verdict === true) return authorized;
    if (verdict instanceof Response) return verdict;
    throw new HttpRefusal(403, "you may not do this with this stream: log in, or ask for access");
  };
  const admit: Gatekeeper["admit"] = (request, access, token) => {
    if (secret !== null && token !== null) {
      const { expiresAtMs } = verifyToken(token, access, machine.clock.wallMs(), () => secret);
      return { streams, isValid: () => machine.clock.wallMs() < expiresAtMs };
    }
    if (authorize === undefined) throw new HttpRefusal(401, "give a token, as ?token= or as a bearer token");
    let verdict: unknown;
    try {
      verdict = authorize(request, access);
    } catch (error) {
      rethrow(error);
    }
    return typeof verdict === "boolean" ? decide(verdict) : Promise.resolve(verdict).then(decide, rethrow);
  };
  const handler = new Handler(machine, settings, { admit });
  const forget = session.onClose(() => handler.close());
  return {
    fetch: handler.fetch,
    token(wish) {
      if (secret === null) throw new UsageError("token: give streamHandler a tokenSecret");
      return signToken(claimsOf(wish, machine.clock.wallMs()), secret);
    },
    close() {
      forget();
      handler.close();
    },
  };
}

function rethrow(cause: unknown): never {
  throw new ProgramError("authorize failed", { cause });
}

function settingsOf(options: StreamHandlerOptions): HandlerSettings {
  requireKnown<object>(options, Object.fromEntries(OPTIONS.map((name) => [name, null])));
  const { authorize, hosts = [], origins = [], path = "/streams", tokenSecret } = options;
  if (authorize === undefined ? tokenSecret === undefined : typeof authorize !== "function") {
    throw new UsageError("say who may use the streams: give the function authorize, a tokenSecret, or both");
  }
  if (tokenSecret !== undefined && (typeof tokenSecret !== "string" || tokenSecret.length < SECRET_LENGTH_MIN)) {
    throw new UsageError(`tokenSecret: give at least ${SECRET_LENGTH_MIN} random characters`);
  }
  if (typeof path !== "string" || !/^\/[\w./~-]*$/.test(path)) throw new UsageError("path: give one such as /streams");
  for (const [name, list] of Object.entries({ hosts, origins })) {
    if (!Array.isArray(list) || list.some((each) => typeof each !== "string")) {
      throw new UsageError(`${name}: give an array of strings`);
    }
  }
  const limits = { ...DEFAULT_LIMITS };
  for (const name of LIMITS) requireCount(name, (limits[name] = options[name] ?? limits[name]), 1);
  const site = new SitePolicy(origins, hosts, { origins: "the option origins", hosts: "the option hosts" });
  return { ...limits, site, path: path.replace(/\/?$/, "/") };
}
