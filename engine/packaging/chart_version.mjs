/** `npm version` runs this, so that the Helm chart has the package's version. */
import { readFileSync, writeFileSync } from "node:fs";

const CHART = new URL("../../deploy/helm/Chart.yaml", import.meta.url);
const { version } = JSON.parse(readFileSync(new URL("../../package.json", import.meta.url), "utf8"));

writeFileSync(CHART, readFileSync(CHART, "utf8").replace(/^(version|appVersion): .*$/gm, `$1: ${version}`));
