/** One minified script from TypeScript sources in memory, keyed by their absolute paths. */
export async function bundleScript(entry: string, files: Record<string, string>): Promise<string> {
  const { outputs } = await Bun.build({ entrypoints: [entry], files, minify: true });
  return outputs[0].text();
}
