import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { aclOfFrame, isAclKey } from "../../cluster/metadata/preserved.ts";
import type { StoredAcl } from "../../cluster/metadata/preserved.ts";
import type { SharedMap } from "../../cluster/metadata/shared_map.ts";
import { SetMap } from "../../core/base/set_map.ts";

/**
 * ACLs by resource name and by principal, for the admin APIs. It is apart from AclIndex because plans read
 * uncommitted images, which must authorize nothing. Images may come in any order.
 */
export class AclLookup {
  readonly #all = new Set<StoredAcl>();
  readonly #byName = new SetMap<string, StoredAcl>();
  readonly #byPrincipal = new SetMap<string, StoredAcl>();
  #followed: SharedMap<Uint8Array> | null = null;

  /** All ACLs with this name and principal (null: any), and perhaps others. Valid until another image. */
  candidates(image: MetadataImage, name: string | null, principal: string | null): Iterable<StoredAcl> {
    this.#follow(image.parts.preserved);
    if (name === null) return principal === null ? this.#all : this.#byPrincipal.get(principal);
    const ofName = this.#byName.get(name);
    const ofPrincipal = principal === null ? ofName : this.#byPrincipal.get(principal);
    return ofName.size <= ofPrincipal.size ? ofName : ofPrincipal;
  }

  #follow(preserved: SharedMap<Uint8Array>): void {
    if (preserved === this.#followed) return;
    for (const { before, key, now } of preserved.differencesFrom(this.#followed)) {
      if (!isAclKey(key)) continue;
      if (before !== undefined) this.#change("delete", aclOfFrame(before));
      if (now !== undefined) this.#change("add", aclOfFrame(now));
    }
    this.#followed = preserved;
  }

  #change(action: "add" | "delete", acl: StoredAcl): void {
    this.#all[action](acl);
    this.#byName[action](acl.resourceName, acl);
    this.#byPrincipal[action](acl.principal, acl);
  }
}
