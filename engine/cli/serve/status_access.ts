/** What the health port of a secured node tells a client that has no token: states and totals, but no names. */
import { isSameSecret } from "../../core/base/constant_time.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { isSecured } from "../../core/config/secured.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { ReportedProblem } from "../../core/model/problem.ts";
import type { Health, HealthView, Readiness } from "../../server/net/health.ts";
import type { HttpRequest } from "../../server/net/http.ts";

const TOKEN_VARIABLE = "MILLRACE_METRICS_TOKEN";
const HIDDEN = `the details need the bearer token of ${TOKEN_VARIABLE}`;

/** What the health port reports on: a node, or all brokers of a machine. */
export interface Status extends Readiness {
  /** Without `withNames`, no reason names a topic or a group. */
  serving(withNames?: boolean): readonly string[] | Promise<readonly string[]>;
  strict(): Promise<readonly string[]>;
  health(): Health | Promise<Health>;
  /** Null while the node is starting. */
  metrics(withNames: boolean): Promise<readonly Uint8Array[]> | null;
}

export interface StatusAccess {
  readonly isSecured: boolean;
  /** If null, no client of a secured node sees names. */
  readonly token: string | null;
}

/** Throws UsageError. */
export function statusAccess(config: BrokerConfig): StatusAccess {
  const token = process.env[TOKEN_VARIABLE]?.trim() || null;
  if (token !== null && !/^[!-~]{16,256}$/.test(token)) {
    throw new UsageError(`${TOKEN_VARIABLE}: give 16 to 256 characters of ASCII, without spaces`);
  }
  return { isSecured: isSecured(config), token };
}

/** Null: the client sees everything. A wrong token is refused, so that its scraper does not silently lose series. */
export function viewFor(request: HttpRequest, status: Status, access: StatusAccess): HealthView | "refused" | null {
  if (!access.isSecured && access.token === null) return null;
  const given = /^Bearer +(.*)$/i.exec(request.headers.get("authorization") ?? "")?.[1];
  if (given === undefined || access.token === null) return withoutNames(status);
  return isSameSecret(Buffer.from(given), Buffer.from(access.token)) ? null : "refused";
}

function withoutNames(status: Status): HealthView {
  const hideError = (): never => {
    throw new Error(HIDDEN);
  };
  return {
    check: async () => healthWithoutNames(await status.health()),
    pages: { "/metrics": () => status.metrics(false)?.catch(hideError) ?? null },
    readiness: {
      serving: () => status.serving(false),
      live: async () => (await status.live?.()) ?? [],
      async strict() {
        if ((await status.strict().catch(hideError)).length === 0) return [];
        const reasons = await status.serving(false);
        return reasons.length > 0 ? reasons : [`no node can be stopped safely: ${HIDDEN}`];
      },
    },
  };
}

/** Any free text may have the path of a partition in it. */
function healthWithoutNames({ details, ok }: Health): Health {
  const problems = ((details["problems"] ?? []) as readonly ReportedProblem[]).map((problem) => ({
    ...problem,
    reason: HIDDEN,
    topic: null,
    partition: null,
    path: null,
  }));
  return { ok, details: { ...details, problems, ...(Boolean(details["diskFault"]) && { diskFault: HIDDEN }) } };
}
