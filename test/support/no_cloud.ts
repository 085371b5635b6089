/** Preloaded so that no test uses the machine's AWS identity or contacts a metadata service. */
for (const name of Object.keys(process.env)) if (name.startsWith("AWS_")) delete process.env[name];

export const NO_CLOUD = {
  AWS_EC2_METADATA_DISABLED: "true",
  AWS_CONFIG_FILE: "/dev/null",
  AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
};
Object.assign(process.env, NO_CLOUD);
