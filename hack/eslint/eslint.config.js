// The rules for TypeScript and JavaScript files. hack/lint-new selects the files.
import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import globals from "globals";
import typescript from "typescript-eslint";

export default defineConfig(
  js.configs.recommended,
  { files: ["**/*.{ts,tsx}"], extends: [typescript.configs.recommended] },
  { files: ["ui/src/**"], languageOptions: { globals: globals.browser } },
  { ignores: ["ui/src/**"], languageOptions: { globals: globals.node } },
  // These scripts also have functions that run in the page.
  { files: ["test/conformance/management/page/browser/**"], languageOptions: { globals: globals.browser } },
);
