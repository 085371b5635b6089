import { tryTls } from "../../io/runtime/tls.ts";
import { ConfigResourceType } from "../../cluster/metadata/image.ts";
import {
  resourceKey,
  planAlterConfigs,
  planIncrementalAlterConfigs,
} from "../../cluster/metadata/plans/plan_configs.ts";
import type { AlteredResource } from "../../cluster/metadata/plans/plan_configs.ts";
import type { PeerChange } from "../../core/config/peer_certificate.ts";
import type { TlsSettings } from "../../core/config/tls_settings.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { decode, encode } from "../../core/wire/codec.ts";
import { alterConfigsRequest } from "../../core/wire/api/33_alter_configs.ts";
import { incrementalAlterConfigsRequest } from "../../core/wire/api/44_incremental_alter_configs.ts";
import { joinFrame } from "../../core/wire/frame_splitter.ts";
import type { Frame } from "../../core/wire/frame_splitter.ts";
import { CLUSTER_DENIED } from "./access/guard.ts";
import type { NodeCall } from "./call.ts";
import { ALTER_CLUSTER_CONFIGS } from "../security/needs.ts";

interface Resource {
  readonly resourceType: number;
  readonly resourceName: string;
}

/** A request to alter configs, on its way to the controllers of a cluster. */
export interface ConfigRequest {
  /** The request changes only log levels, which are local to this process. */
  readonly isForThisBroker: boolean;
  /** The broker configs that this broker rejects. Apache Kafka's controllers leave their validation to it. */
  readonly refused: readonly AlteredResource[];
  /** The encoded request without the rejected resources, or null if none remain. */
  readonly rest: Uint8Array | null;
}

/** Returns null if the request does not alter configs. */
export function configRequest(call: NodeCall, frame: Frame, bodyAt: number): ConfigRequest | null {
  const {
    api,
    services: { access, random, store },
    version,
  } = call;
  const { bytes, end, start } = joinFrame(frame);
  const at = bodyAt - frame.start + start;
  const context = {
    image: store.image,
    config: store.config,
    validatesOnly: true,
    newId: () => random.uuid(),
    below: (bound: number) => random.below(bound),
    tryTls: (settings: TlsSettings, change?: PeerChange) => tryOnListener(call, settings, change),
  };
  const isValidatedLocally = ({ resourceName, resourceType }: Resource) =>
    resourceType === ConfigResourceType.BROKER && ["", String(store.nodeId)].includes(resourceName);
  const without = <Requested extends Resource>(
    resources: readonly Requested[],
    validate: (own: readonly Requested[]) => readonly AlteredResource[],
    bodyOf: (rest: readonly Requested[]) => Uint8Array,
  ): ConfigRequest => {
    const own = resources.filter(isValidatedLocally);
    // Authorization comes first, because a validation error may reveal other values.
    const refused =
      own.length === 0 || access === null || access.permissionsOf(call).allow(ALTER_CLUSTER_CONFIGS)
        ? validate(own).filter(({ errorCode }) => errorCode !== ErrorCode.NONE)
        : own.map((resource) => ({ ...resource, ...CLUSTER_DENIED }));
    const gone = new Set(refused.map(resourceKey));
    const rest = resources.filter((resource) => !gone.has(resourceKey(resource)));
    return {
      isForThisBroker: resources.length > 0 && resources.every(isLogger),
      refused,
      rest: rest.length === 0 ? null : Buffer.concat([bytes.subarray(start, at), bodyOf(rest)]),
    };
  };
  if (api.key === alterConfigsRequest.apiKey) {
    const request = decode(alterConfigsRequest, version, bytes, at, end);
    return without(
      request.resources,
      (own) => [...planAlterConfigs(context, own)].flatMap(({ results }) => results),
      (resources) => encode(alterConfigsRequest, version, { ...request, resources }),
    );
  }
  if (api.key === incrementalAlterConfigsRequest.apiKey) {
    const request = decode(incrementalAlterConfigsRequest, version, bytes, at, end);
    return without(
      request.resources,
      (own) => [...planIncrementalAlterConfigs(context, own)].flatMap(({ results }) => results),
      (rest) => encode(incrementalAlterConfigsRequest, version, { ...request, resources: rest }),
    );
  }
  return null;
}

/** The listener knows the certificate in use, which its file may no longer hold. */
function tryOnListener({ services }: NodeCall, settings: TlsSettings, change?: PeerChange): string | null {
  const tls = change && services.listenerAuth?.get(change.listener)?.tls;
  return tls == null ? tryTls(settings, change) : tls.identity.faultOfChange(settings, change!.demands);
}

function isLogger({ resourceType }: Resource): boolean {
  return resourceType === ConfigResourceType.BROKER_LOGGER;
}
