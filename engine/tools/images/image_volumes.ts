/** Chooses the data directory in the container image, where a volume may be at another image's path. */
import { resolve } from "node:path";
import { listOf } from "../../core/config/config_providers.ts";
import { UsageError } from "../../core/model/errors.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import type { HostEnvironment } from "./host_environment.ts";

/** The default data directories of other images, by the mount points that people use for them. */
const DIRECTORIES: ReadonlyMap<string, string> = new Map([
  ["/var/lib/kafka/data", "/var/lib/kafka/data"],
  ["/var/lib/kafka", "/var/lib/kafka/data"],
  ["/bitnami/kafka/data", "/bitnami/kafka/data"],
  ["/bitnami/kafka", "/bitnami/kafka/data"],
  ["/bitnami", "/bitnami/kafka/data"],
  ["/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"],
  ["/tmp/kafka-logs", "/tmp/kafka-logs"],
  ["/kafka", "/kafka/kafka-logs"],
]);

/**
 * Returns the value for log.dirs. `fallback` is the image's own volume, and `configured` comes from the properties.
 * Existing data overrides any setting, so that a node with data never starts empty. Throws UsageError.
 */
export function imageLogDirs(
  host: HostEnvironment,
  fallback: string,
  configured: string | undefined,
  warn: (text: string) => void,
): string {
  const hasData = (dirs: string): boolean => holdsData(host, dirs);
  if (configured !== undefined && listOf(configured).some((dir) => resolve(dir) === fallback)) {
    return configured;
  }
  const wanted = configured === undefined ? mountedDirectories(host) : [configured];
  const used = [fallback, ...(configured === undefined ? knownDirectories(host) : wanted)].filter(hasData);
  const candidates = used.length > 0 ? used : wanted;
  if (candidates.length > 1) {
    const found = `${candidates.join(" and ")} each ${used.length > 0 ? "hold data" : "have a volume"}`;
    throw new UsageError(`${found}: set KAFKA_LOG_DIRS to the one that this node should use`);
  }
  const [chosen = fallback] = candidates;
  if (chosen === fallback && wanted.length > 0) {
    const risk = "Unless you have mounted a volume there, `docker compose down` leaves the data behind";
    const advice = `stop the node and move the contents of ${fallback} to ${wanted[0]}`;
    warn(`${wanted[0]} is not used, because the data is in ${fallback}. ${risk}: ${advice}`);
  }
  return chosen;
}

/** `named` is the value of KAFKA_LOG_DIRS, which always holds. */
export function warnOfUnusedData(
  host: HostEnvironment,
  fallback: string,
  named: string,
  warn: (text: string) => void,
): void {
  if (holdsData(host, named)) return;
  const other = [fallback, ...knownDirectories(host)].find((dir) => holdsData(host, dir));
  if (other !== undefined)
    warn(`this node starts empty in ${named}, although ${other} holds data: check KAFKA_LOG_DIRS`);
}

function holdsData(host: HostEnvironment, dirs: string): boolean {
  return listOf(dirs).some((dir) => host.exists(`${dir}/${META_PROPERTIES_FILE}`));
}

function knownDirectories(host: HostEnvironment): string[] {
  // wurstmeister/kafka appends the container's host name.
  const perHost = host.list("/kafka").filter((name) => name.startsWith("kafka-logs-"));
  // A volume whose root is a data directory may be mounted one level too high.
  const roots = [...DIRECTORIES.keys()].filter((dir) => host.list(dir).includes(META_PROPERTIES_FILE));
  return [...new Set([...DIRECTORIES.values(), ...roots]), ...perHost.map((name) => `/kafka/${name}`)];
}

function mountedDirectories(host: HostEnvironment): string[] {
  const mounts = (host.readText("/proc/self/mounts") ?? "").split("\n");
  return [...new Set(mounts.flatMap((line) => DIRECTORIES.get(line.split(" ")[1] ?? "") ?? []))];
}
