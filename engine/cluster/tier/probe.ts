import { ObjectStoreError } from "../../io/object_store.ts";
import type { TierContext } from "./tier_context.ts";

/** Tries each kind of request, so that a missing permission shows early. Rejects with KafkaError. */
export async function probeStore({ host, notes, transfers }: TierContext): Promise<void> {
  const folder = `${notes.folder}probes/`;
  const key = `${folder}${host.directoryId}`;
  const bytes = Buffer.from(host.environment.random.uuid());
  await transfers.put(key, bytes);
  if (!bytes.equals(await transfers.get(key))) throw new ObjectStoreError(`${key} reads back differently`);
  if (!(await transfers.list(folder)).some((object) => object.key === key)) {
    throw new ObjectStoreError(`${key} was written, but the store does not list it`);
  }
  await transfers.remove(key);
}
