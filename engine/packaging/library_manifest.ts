/** The package.json of the library-only package, derived from that of `millrace`. */
import manifest from "../../package.json" with { type: "json" };
import { BUNDLED_PACKAGE } from "./bundled_package.ts";

/** Only engine/cli loads these. */
const COMMAND_ONLY: readonly string[] = ["asn1js", "bun", "pkijs"];
/** io/objects/aws_providers.ts loads these on first use, and says what to install. */
const OPTIONAL = /^@(aws-sdk|smithy)\//;

export function libraryManifest(): Record<string, unknown> {
  const { version, description, license, type, main, types, typesVersions, exports, engines } = manifest;
  const used = Object.entries(manifest.dependencies).filter(
    ([name]) => ![...COMMAND_ONLY, BUNDLED_PACKAGE].includes(name),
  );
  const peers = used.filter(([name]) => OPTIONAL.test(name));
  return {
    name: `${manifest.name}-lib`,
    version,
    description: `${description} (library only)`,
    license,
    type,
    main,
    types,
    typesVersions,
    exports,
    engines,
    dependencies: Object.fromEntries(used.filter(([name]) => !OPTIONAL.test(name))),
    // An exact version would conflict with a project's own, newer AWS SDK.
    peerDependencies: Object.fromEntries(peers.map(([name, pinned]) => [name, `^${pinned}`])),
    peerDependenciesMeta: Object.fromEntries(peers.map(([name]) => [name, { optional: true }])),
  };
}
