/**
 * GetTelemetrySubscriptions (71), PushTelemetry (72), version 0: what clients should measure, and what they
 * measured (KIP-714). Like a Kafka without an exporter, this broker has nowhere to send it: the APIs are not
 * advertised, so that no client measures for nothing, but whoever asks is answered. What is pushed is
 * checked and dropped.
 *
 * Nothing is remembered of a client: unlike Kafka, this broker does not mind one that pushes too often.
 */
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import type { MetricsClient } from "../../../cluster/metadata/configs/client_metrics_configs.ts";
import { metricsSubscription } from "../../../cluster/metadata/configs/client_metrics_configs.ts";
import { Codec } from "../../../core/model/compression.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import {
  getTelemetrySubscriptionsRequest,
  getTelemetrySubscriptionsResponse,
} from "../../../core/wire/api/71_get_telemetry_subscriptions.ts";
import { pushTelemetryRequest, pushTelemetryResponse } from "../../../core/wire/api/72_push_telemetry.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { servedApi } from "../call.ts";
import type { Call } from "../call.ts";

/** In the order in which clients should prefer them. */
const ACCEPTED_CODECS = [Codec.zstd, Codec.lz4, Codec.gzip, Codec.snappy];
const CODEC_LAST = Math.max(...ACCEPTED_CODECS);

export const getTelemetrySubscriptions = servedApi(
  findApi(getTelemetrySubscriptionsRequest.apiKey),
  getTelemetrySubscriptionsRequest,
  getTelemetrySubscriptionsResponse,
  (request, call) => {
    const { random, store } = call.services;
    const isNew = request.clientInstanceId === ZERO_UUID;
    const clientInstanceId = isNew ? random.uuid() : request.clientInstanceId;
    const { subscriptionId, intervalMs, metrics } = subscriptionOf(call, clientInstanceId);
    return {
      errorCode: ErrorCode.NONE,
      clientInstanceId,
      subscriptionId,
      acceptedCompressionTypes: ACCEPTED_CODECS,
      pushIntervalMs: intervalMs,
      telemetryMaxBytes: store.config.number("telemetry.max.bytes"),
      deltaTemporality: true,
      requestedMetrics: metrics,
    };
  },
);

export const pushTelemetry = servedApi(
  findApi(pushTelemetryRequest.apiKey),
  pushTelemetryRequest,
  pushTelemetryResponse,
  (request, call) => {
    const { clientInstanceId, compressionType, metrics, subscriptionId } = request;
    if (clientInstanceId === ZERO_UUID) return { errorCode: ErrorCode.INVALID_REQUEST };
    if (subscriptionId !== subscriptionOf(call, clientInstanceId).subscriptionId) {
      return { errorCode: ErrorCode.UNKNOWN_SUBSCRIPTION_ID };
    }
    if (compressionType < 0 || compressionType > CODEC_LAST) {
      return { errorCode: ErrorCode.UNSUPPORTED_COMPRESSION_TYPE };
    }
    const isTooLarge = metrics.length > call.services.store.config.number("telemetry.max.bytes");
    return { errorCode: isTooLarge ? ErrorCode.TELEMETRY_TOO_LARGE : ErrorCode.NONE };
  },
);

function subscriptionOf(call: Call, clientInstanceId: Uuid) {
  const client: MetricsClient = {
    client_instance_id: clientInstanceId,
    client_id: call.clientId,
    client_source_address: call.caller.remoteAddress,
  };
  return metricsSubscription(call.services.store.image, client);
}
