/** What the loads of `millrace bench` need of this process, and what their reports say of it. */
import { closeSync, existsSync, openSync, unlinkSync, writeFileSync } from "node:fs";
import type { SessionOptions } from "./bench_session.ts";
import type { RunFacts } from "./load_result.ts";
import { securedLoad } from "./secured_load.ts";
import type { ClientSecurity } from "../../cluster/client/client_security.ts";
import { SystemClock } from "../../io/clock.ts";
import type { Clock } from "../../io/clock.ts";
import { NativeCodecs } from "../../io/codecs/compression.ts";
import { connectLoad } from "../../io/bun/load_socket.ts";
import { isOneFile } from "../../io/bun/programs.ts";
import { machineConditions } from "./machine_conditions.ts";
import { SystemMachineWatch } from "./machine_watch.ts";
import { SystemRandom } from "../../io/random.ts";
import { UsageError } from "../../core/model/errors.ts";
import { crc32c } from "../../../native/crc32c.ts";
import type { Flags } from "../shell/command.ts";
import { Signals } from "../shell/signals.ts";
import { systemReason } from "../../io/system/system_reason.ts";
import { releaseVersion } from "../../io/system/version.ts";

export function benchWorld(
  flags: Flags,
  security: ClientSecurity,
): Omit<SessionOptions, "onSample" | "topicConfigs"> {
  const clock = new SystemClock();
  return {
    clock,
    random: new SystemRandom(),
    machine: new SystemMachineWatch(),
    connect: Object.keys(security).length === 0 ? connectLoad : securedLoad(security, clock),
    security,
    codecs: new NativeCodecs(),
    crc32c,
    interrupted: interruption(clock),
    keep: flags.switch("keep"),
  };
}

/** Ctrl-C ends the load; what it made is removed. A second one ends the program. */
export function interruption(clock: Clock): AbortSignal {
  const controller = new AbortController();
  void new Signals(clock).first.then(() => controller.abort());
  return controller.signal;
}

/** How this program was started, without its arguments. */
export function ownCommand(): string[] {
  return isOneFile() ? [process.execPath] : [process.execPath, process.argv[1]!];
}

/** To be asked for before the load, which changes them. */
export function runFacts(): RunFacts {
  return {
    version: releaseVersion(),
    commandLine: ["millrace", ...process.argv.slice(2).map(withoutSecrets)].join(" "),
    startedAt: new Date(new SystemClock().wallMs()).toISOString(),
    machine: new SystemMachineWatch().facts(),
    conditions: machineConditions(),
  };
}

/** Reports are passed on, and a URL's user information and query may hold passwords. */
function withoutSecrets(argument: string): string {
  return argument.replace(/(kafka(?:\+tls)?:\/\/)(?:.*@)?([^?]*).*/is, "$1$2");
}

/** Before the measurement, which would else be in vain. Throws UsageError; leaves no new file behind. */
export function checkPage(flags: Flags): void {
  withPage(flags, (path) => {
    const isNew = !existsSync(path);
    closeSync(openSync(path, "a"));
    if (isNew) unlinkSync(path);
  });
}

/** After the results were printed: it may still fail. Throws UsageError. */
export function writePage(flags: Flags, html: () => string): void {
  withPage(flags, (path) => writeFileSync(path, html()));
}

function withPage(flags: Flags, work: (path: string) => void): void {
  const path = flags.text("html");
  if (path === undefined) return;
  try {
    work(path);
  } catch (error) {
    throw new UsageError(`--html ${path}: ${systemReason(error)}`, { cause: error });
  }
}
