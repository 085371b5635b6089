import type { QueueApi } from "./browser/queue_api.ts";
import type { Routes } from "./route.ts";

export const QUEUE_ROUTES: Routes<keyof QueueApi> = {};
