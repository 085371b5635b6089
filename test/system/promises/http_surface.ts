/** Lists a release's HTTP surface: the routes of the web UI and the test broker, and the metric names. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Program, freePort } from "../../support/programs/process.ts";

const START_MS_MAX = 180_000;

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
  return [...calls, ...(await controlRoutes(main)), ...(await metricNames(main))];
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
  const [port, healthPort] = [String(freePort()), String(freePort())];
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
    return [
      `GET /health ${health.status}`,
      ...[...page.matchAll(/^# TYPE (.*)$/gm)].map(([, named]) => `metric ${named}`),
    ];
  } finally {
    await program.stop();
    rmSync(dir, { recursive: true, force: true });
  }
}
