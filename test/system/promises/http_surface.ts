/** Lists a release's HTTP surface: the routes of the web UI and the test broker, and the metric names. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Program, freePort } from "../../support/programs/process.ts";
import { until } from "../../support/programs/until.ts";
import { ask } from "./asking.ts";
import { FixedService } from "./fixed_service.ts";

const START_MS_MAX = 180_000;
/** The brokers of a machine derive their ports, so they get a host of their own. */
const MACHINE = { host: "127.77.4.1", port: 19_092 };

/** Returns one line for each route, request field and metric. */
export async function httpSurfaceOf(root: string): Promise<string[]> {
  const main = join(root, "engine/cli/main.ts");
  const { ROUTES } = (await import(
    join(root, "engine/tools/ui/routes.ts")
  )) as typeof import("../../../engine/tools/ui/routes.ts");
  const calls = Object.entries(ROUTES).flatMap(([name, { fields }]) => [
    `web UI ${name}`,
    ...Object.keys(fields).map((field) => `web UI ${name} ${field}`),
  ]);
  const metrics = new Set([...(await metricNames(main)), ...(await optionalMetricNames(root))]);
  return [...calls, ...(await controlRoutes(main)), ...metrics];
}

/** The control API lists its routes in the response to an unknown route. */
async function controlRoutes(main: string): Promise<string[]> {
  const program = Program.start([process.execPath, main, "test-broker"]);
  try {
    const { control } = JSON.parse((await program.waitFor(/^\{.*\}$/m, START_MS_MAX))[0]) as { control: string };
    const refusal = await (await fetch(`${control}/no-such-route`)).text();
    return [...refusal.matchAll(/(?:GET|POST) \/[\w/-]*/g)].map(([route]) => `test broker ${route}`);
  } finally {
    await program.stop();
  }
}

async function metricNames(main: string): Promise<string[]> {
  const dir = mkdtempSync(join(tmpdir(), "millrace-surface-"));
  const port = String(freePort());
  const healthPort = String(freePort());
  const program = Program.start([
    process.execPath,
    main,
    "serve",
    "--dir",
    dir,
    "--port",
    port,
    "--health-port",
    healthPort,
  ]);
  try {
    await program.waitFor(/^millrace ready/m, START_MS_MAX);
    const at = ["-b", `127.0.0.1:${port}`, "--topic", "t"];
    Bun.spawnSync([process.execPath, main, "produce", ...at], { stdin: Buffer.from("v\n") });
    const health = await fetch(`http://127.0.0.1:${healthPort}/health`);
    const page = await (await fetch(`http://127.0.0.1:${healthPort}/metrics`)).text();
    return [`GET /health ${health.status}`, ...metricsIn(page)];
  } finally {
    await program.stop();
    rmSync(dir, { recursive: true, force: true });
  }
}

/** Some metrics exist only with several brokers, a tiered store, or share groups. */
async function optionalMetricNames(release: string): Promise<string[]> {
  const root = mkdtempSync(join(tmpdir(), "millrace-surface-"));
  const flags = ["--brokers", "2", "--remote", join(root, "remote"), "--health-port", String(MACHINE.port + 2)];
  try {
    await using service = await FixedService.start(release, join(root, "data"), MACHINE, flags);
    await service.says("topics --create --topic tiered --config remote.storage.enable=true");
    await service.says("produce --topic tiered", "v\n");
    const client = await service.connect();
    await ask(client, "FindCoordinator", { keyType: 2, coordinatorKeys: ["g:AAAAAAAAAAAAAAAAAAAAAQ:0"] });
    client.close();
    let page = "";
    await until("the optional metrics appear", async () => {
      page = await (await fetch(`http://${MACHINE.host}:${MACHINE.port + 2}/metrics`)).text();
      return page.includes("millrace_dead_letter_") && page.includes("millrace_remote_copy_lag_");
    });
    return metricsIn(page);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

function metricsIn(page: string): string[] {
  return [...page.matchAll(/^# TYPE (.*)$/gm)].map(([, named]) => `metric ${named}`);
}
