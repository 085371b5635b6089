import type { ControllerImage, MetadataImage } from "../metadata/image.ts";
import { allowsControllerRegistration } from "../metadata/record_versions.ts";
import type { MetadataRecord } from "../metadata/records.ts";

/** ControllerRegistration (70): where a controller listens, and which features it knows (KIP-919). */
export function registerController(image: MetadataImage, controller: ControllerImage): MetadataRecord[] {
  if (!allowsControllerRegistration(image.metadataVersion)) return [];
  const { endpoints, features, id, incarnationId, zkMigrationReady } = controller;
  if (image.controllers.get(id)?.incarnationId === incarnationId) return [];
  return [
    {
      kind: "registerController",
      version: 0,
      value: {
        controllerId: id,
        incarnationId,
        zkMigrationReady,
        endPoints: endpoints.map((endpoint) => ({ ...endpoint })),
        features: features.map((range) => ({ ...range })),
      },
    },
  ];
}
