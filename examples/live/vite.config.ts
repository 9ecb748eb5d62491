import { cloudflare } from "@cloudflare/vite-plugin";
import { defineConfig } from "vite";

export default defineConfig({
  plugins: [cloudflare()],
  // These two are needed only because "file:../.." links to the repository, which has its own copy of React.
  resolve: { dedupe: ["react"] },
  server: { fs: { allow: [".", "../../dist"] } },
});
