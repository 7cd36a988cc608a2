import react from "@vitejs/plugin-react";
import { defineConfig } from "vite";

export default defineConfig({
  root: "page",
  plugins: [react()],
  build: { outDir: "../dist", emptyOutDir: true, chunkSizeWarningLimit: 1_000 },
  // Keeps the keys in data/ and .env away from the development server.
  server: { fs: { allow: [".", "../shared.ts", "../node_modules"] } },
});
