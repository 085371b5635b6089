import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { aclOfFrame, isAclKey } from "../../cluster/metadata/preserved.ts";
import type { StoredAcl } from "../../cluster/metadata/preserved.ts";
import type { Difference, SharedMap } from "../../cluster/metadata/shared_map.ts";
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
  /** What is left to do to reach `#followed`. */
  #steps: Iterator<void> = [].values();

  /** All ACLs with this name and principal (null: any), and perhaps others. Valid until another image. */
  candidates(image: MetadataImage, name: string | null, principal: string | null): Iterable<StoredAcl> {
    for (const steps = this.followInSteps(image); steps.next().done !== true;);
    if (name === null) return principal === null ? this.#all : this.#byPrincipal.get(principal);
    const ofName = this.#byName.get(name);
    const ofPrincipal = principal === null ? ofName : this.#byPrincipal.get(principal);
    return ofName.size <= ofPrincipal.size ? ofName : ofPrincipal;
  }

  /** Does ahead of `candidates` what would take it long. Calls for other images may come between the steps. */
  *followInSteps({ parts: { preserved } }: MetadataImage): Generator<void, void, undefined> {
    while (this.#steps.next().done !== true) yield;
    if (preserved === this.#followed) return;
    const steps = (this.#steps = this.#apply(preserved.differencesFrom(this.#followed)));
    this.#followed = preserved;
    while (steps.next().done !== true) yield;
  }

  *#apply(differences: Iterable<Difference<Uint8Array>>): Generator<void, void, undefined> {
    for (const { before, key, now } of differences) {
      if (isAclKey(key) && before !== undefined) this.#change("delete", aclOfFrame(before));
      if (isAclKey(key) && now !== undefined) this.#change("add", aclOfFrame(now));
      yield;
    }
  }

  #change(action: "add" | "delete", acl: StoredAcl): void {
    this.#all[action](acl);
    this.#byName[action](acl.resourceName, acl);
    this.#byPrincipal[action](acl.principal, acl);
  }
}
