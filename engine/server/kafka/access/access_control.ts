import { assert } from "../../../core/base/assert.ts";
import type { Logger } from "../../../io/logger.ts";
import { storedAcls } from "../../../cluster/metadata/preserved.ts";
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import type { AuthorizerSettings } from "../../../core/config/authorizer_settings.ts";
import { Authorizer } from "../../security/authorizer.ts";
import type { Permissions } from "../../security/authorizer.ts";
import type { Access, NodeCall, ListedApi } from "../call.ts";
import type { Guard, Guarded } from "./guard.ts";
import { FREE } from "./guard.ts";

export interface AccessOptions {
  readonly settings: AuthorizerSettings;
  readonly image: () => MetadataImage;
  readonly logger: Logger;
  /** Keyed by API name. */
  readonly guards: Readonly<Record<string, Guard | undefined>>;
  readonly apis: readonly ListedApi[];
}

/**
 * Authorizes requests before they reach their handlers, on a node that has an authorizer.
 *
 * Owner: the Broker. Errors: handler rejections propagate.
 */
export class AccessControl implements Access {
  readonly authorizer: Authorizer;
  readonly #guards: Readonly<Record<string, Guard | undefined>>;

  /** Asserts that every served API has an access rule. */
  constructor({ apis, guards, image, logger, settings }: AccessOptions) {
    this.authorizer = new Authorizer(settings, image, logger);
    this.#guards = guards;
    for (const { api } of apis) {
      assert(guards[api.name] !== undefined, "an API without a row in ACCESS", api.name);
    }
    const isLocked = settings.superUsers.size === 0 && !settings.isAllowedWithoutAcl;
    if (isLocked && storedAcls(image()).next().done === true) {
      logger.warn("every request is denied: add a principal to super.users, which can then add ACLs");
    }
  }

  permissionsOf({ caller }: Pick<NodeCall, "caller">): Permissions {
    // Authentication changes the principal, which invalidates the cached permissions.
    if (caller.permissions?.principal === caller.principal) return caller.permissions;
    return (caller.permissions = this.authorizer.permissionsOf(caller.principal, caller.remoteAddress));
  }

  serve<Request, Response, CallType extends NodeCall>(
    request: Request,
    call: CallType,
    handle: (request: Request, call: CallType) => Response | Promise<Response>,
  ): Promise<Response> {
    const guard = this.#guards[call.api.name];
    assert(guard !== undefined, "an API without a row in ACCESS", call.api.name);
    const guarded: Guarded<Request, Response> = {
      call,
      permissions: this.permissionsOf(call),
      go: async (allowed) => handle(allowed, call),
    };
    const check = (): Promise<Response> =>
      guard(request, guarded as unknown as Guarded<unknown, unknown>) as Promise<Response>;
    if (guard === FREE || guarded.permissions.isSuperUser) return check();
    return this.authorizer.catchUp(call.services.clock)?.then(check) ?? check();
  }
}
