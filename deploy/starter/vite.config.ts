import react from "@vitejs/plugin-react";
import { defineConfig } from "vite";

export default defineConfig({
  root: "page",
  plugins: [react()],
  build: {
    outDir: "../dist",
    emptyOutDir: true,
    chunkSizeWarningLimit: 1_000,
    // The oldest browsers that Ursula's client supports.
    target: ["safari15.4", "chrome100"],
  },
  // Keeps the keys in data/ and .env away from the development server.
  server: { fs: { allow: [".", "../shared.ts", "../node_modules"] } },
});
