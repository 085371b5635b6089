/** Tells a copy of a data directory whose symbolic links still lead to the original's data. */
import { UsageError } from "../../core/model/errors.ts";
import { describeSharedLinks, writeLinksNote } from "../../io/system/shared_links.ts";
import type { LinkNames } from "../../io/system/shared_links.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { BROKERS_DIRECTORY, LINKS_FILE } from "../../storage/log/directory_names.ts";

const NAMES: LinkNames = { note: LINKS_FILE, identity: META_PROPERTIES_FILE, nested: BROKERS_DIRECTORY };

/** See `writeLinksNote`. */
export function noteLinks(dir: string, warn: (text: string) => void): void {
  writeLinksNote(dir, NAMES, warn);
}

export function sharedLinkTexts(dir: string): string[] {
  return describeSharedLinks(dir, NAMES);
}

/** Before anything is written to `dir`. Throws UsageError. */
export function refuseSharedLinks(dir: string): void {
  const [shared] = sharedLinkTexts(dir);
  if (shared !== undefined) throw new UsageError(shared);
}
