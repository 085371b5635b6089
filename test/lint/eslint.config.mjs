import { fileURLToPath } from "node:url";
import js from "@eslint/js";
import globals from "globals";
import tseslint from "typescript-eslint";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

export default tseslint.config(
  {
    files: ["**/*.ts"],
    extends: [js.configs.recommended, ...tseslint.configs.recommended],
    languageOptions: {
      parserOptions: { project: process.env.MILLRACE_LINT_PROJECT ?? "tsconfig.json", tsconfigRootDir: ROOT },
    },
    rules: {
      // User input may contain control characters, so patterns match them on purpose.
      "no-control-regex": "off",
      // Modules that startup does not need are loaded lazily with a synchronous, typed require().
      "@typescript-eslint/no-require-imports": "off",
      // An append that is not awaited can lose data.
      "@typescript-eslint/no-floating-promises": "error",
      // A leading underscore marks a positional placeholder.
      "@typescript-eslint/no-unused-vars": [
        "error",
        { argsIgnorePattern: "^_", varsIgnorePattern: "^_", destructuredArrayIgnorePattern: "^_" },
      ],
    },
  },
  {
    files: ["engine/tools/ui/browser/*.ts"],
    languageOptions: { parserOptions: { project: "engine/tools/ui/browser/tsconfig.json" } },
  },
  { files: ["**/*.{js,mjs}"], extends: [js.configs.recommended], languageOptions: { globals: globals.node } },
);
