import type { Logger } from "../../io/logger.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { authorizerSettings } from "../../core/config/authorizer_settings.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import type * as AccessControls from "./access/access_control.ts";
import type * as Controllers from "./access/controllers.ts";
import type * as Table from "./access/table.ts";
import type { Access, ListedApi } from "./call.ts";

/** A live view of the configuration and metadata. */
interface Guarded {
  readonly config: BrokerConfig;
  readonly image: MetadataImage;
}

/** Returns null, without loading the authorization modules, if no authorizer is configured. */
export function accessTo(
  store: Guarded,
  place: "broker" | "controller",
  apis: readonly ListedApi[],
  logger: Logger,
): Access | null {
  const settings = authorizerSettings(store.config);
  if (settings === null) return null;
  const guards =
    place === "broker"
      ? (require("./access/table.ts") as typeof Table).ACCESS
      : (require("./access/controllers.ts") as typeof Controllers).CONTROLLER_ACCESS;
  const { AccessControl } = require("./access/access_control.ts") as typeof AccessControls;
  return new AccessControl({ settings, image: () => store.image, logger, guards, apis });
}
