import { defineConfig } from "vite";

export default defineConfig({
  base: "./",
  build: {
    outDir: "../broker/internal/admin/page/built",
    emptyOutDir: true,
    assetsInlineLimit: 0, // the content security policy forbids data: URLs
    modulePreload: false,
    cssTarget: ["chrome123", "firefox120", "safari17.5"], // the first with light-dark()
    license: { fileName: "licenses.txt" },
  },
  server: {
    proxy: { "/v1": { target: process.env.TURNSTONE_URL ?? "http://localhost:15672", ws: true } },
  },
});
