/** Builds the image and downloads Kubernetes ahead of the checks that need them, which report any failure. */
import { kubernetesPrograms, whyNoKubernetes } from "../kubernetes/programs.ts";
import { imageArchive, whyNoImage } from "./image.ts";

if (whyNoImage() === null) await imageArchive();
if (whyNoKubernetes() === null) await kubernetesPrograms();
