import { resourceKey } from "../../cluster/metadata/plans/plan_configs.ts";
import type {
  AlteredResource, FullAlteration, IncrementalAlteration,
} from "../../cluster/metadata/plans/plan_configs.ts";
import type { NodeCall } from "./call.ts";
import { requestTurn } from "./turns.ts";

/** A part takes a few milliseconds; one value full of patterns, which are compiled, two hundred. */
const PART_RESOURCES_MAX = 500;
const PART_TEXT_MAX = 32 * 1024;

/**
 * Alters resources part by part, and lets other connections have their turn in between: a request may name
 * hundreds of thousands. Those that are named twice are refused, and must be seen together for that.
 */
export async function alterInParts<Resource extends FullAlteration | IncrementalAlteration>(
  call: NodeCall,
  resources: readonly Resource[],
  alter: (part: readonly Resource[]) => Promise<readonly AlteredResource[]>,
): Promise<AlteredResource[]> {
  const { clock } = call.services;
  const counts = new Map<string, number>();
  const keys = await requestTurn(clock).map(resources, (resource) => {
    const key = resourceKey(resource);
    counts.set(key, (counts.get(key) ?? 0) + 1);
    return key;
  });
  const [unique, repeated]: Resource[][] = [[], []];
  await requestTurn(clock).each(resources.entries(), ([at, resource]) =>
    (counts.get(keys[at]!) === 1 ? unique : repeated).push(resource));
  const parts = partsOf(unique);
  // A broker of a cluster alters nothing itself: only the levels of its loggers, which are not among these.
  const wanted = [...parts, repeated].filter((part) => part.length > 0);
  const altered = await requestTurn(call.services.clock).map(wanted, alter);
  return altered.flat();
}

function partsOf<Resource extends FullAlteration | IncrementalAlteration>(
  resources: readonly Resource[],
): Resource[][] {
  const parts: Resource[][] = [];
  let part: Resource[] = [];
  let textLength = 0;
  for (const resource of resources) {
    const ownLength = resource.configs.reduce((sum, { name, value }) =>
      sum + name.length + (value?.length ?? 0), 0);
    const isFull = part.length === PART_RESOURCES_MAX || textLength + ownLength > PART_TEXT_MAX;
    if (parts.length === 0 || isFull) {
      part = [];
      parts.push(part);
      textLength = 0;
    }
    part.push(resource);
    textLength += ownLength;
  }
  return parts;
}
