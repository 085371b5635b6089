/**
 * Karapace as a peer. It is in no package registry, so `MILLRACE_KARAPACE_PYTHON` must name a Python interpreter in which
 * it is installed from its repository.
 */
import { Program, freePort } from "../programs/process.ts";
import { until } from "../programs/until.ts";
import { Rest } from "./rest.ts";

export interface Karapace extends AsyncDisposable {
  readonly rest: Rest;
  /** Resolves when it has replayed the topic and elected itself. */
  untilPrimary(): Promise<void>;
}

/** Returns before it listens. */
export function startKarapace(bootstrap: string): Karapace {
  const python = process.env["MILLRACE_KARAPACE_PYTHON"];
  if (python === undefined) throw new Error("set MILLRACE_KARAPACE_PYTHON: see test/README.md");
  const port = freePort();
  const settings = {
    bootstrap_uri: bootstrap,
    host: "127.0.0.1",
    port,
    advertised_hostname: "127.0.0.1",
    group_id: `karapace-${port}`,
    karapace_registry: true,
    log_level: "WARNING",
    waiting_time_before_acting_as_master_ms: 0,
  };
  const env = Object.fromEntries(
    Object.entries(settings).map(([name, value]) => [`KARAPACE_${name.toUpperCase()}`, String(value)]),
  );
  const program = Program.start([python, "-m", "karapace"], { env });
  const rest = new Rest(`http://127.0.0.1:${port}`);
  const isPrimary = async (): Promise<boolean> => {
    if (program.hasExited) throw new Error(`Karapace has exited:\n${program.output.slice(-3_000)}`);
    const health = await rest.get("/_health").catch(() => null);
    return health?.status.schema_registry_ready === true && health.status.schema_registry_is_primary === true;
  };
  return {
    rest,
    untilPrimary: () => until("Karapace is the primary", isPrimary),
    [Symbol.asyncDispose]: () => program.kill(),
  };
}
