/// <reference types="vitest/config" />
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import react from "@vitejs/plugin-react";
import { defineConfig, type Plugin, type Rolldown } from "vite";

const OUT_DIR = "../src/tocsin/ui/static";

/** Writes a gzip copy of each text asset, so that the server does not have to compress it. */
function gzipAssets(): Plugin {
  return {
    name: "compressed",
    apply: "build",
    // `closeBundle` also runs after a failed build, whose error it would replace with its own.
    writeBundle() {
      for (const folder of [OUT_DIR, join(OUT_DIR, "assets")]) {
        for (const name of readdirSync(folder)) {
          if (/\.(js|css|svg|json)$/.test(name)) {
            const path = join(folder, name);
            writeFileSync(`${path}.gz`, gzipSync(readFileSync(path), { level: 9 }));
          }
        }
      }
    },
  };
}

/** Preloads the main font, so that it downloads in parallel with the stylesheet. */
function preloadFont(): Plugin {
  return {
    name: "preloaded-font",
    apply: "build",
    transformIndexHtml(_, { bundle }) {
      const font = Object.keys(bundle ?? {}).find((name) =>
        /inter-latin-wght.*\.woff2$/.test(name),
      );
      if (!font) throw new Error("the font of the pages is not among their files");
      const attrs = {
        rel: "preload",
        as: "font",
        type: "font/woff2",
        crossorigin: "",
        href: `./${font}`,
      };
      return [{ tag: "link", attrs, injectTo: "head" }];
    },
  };
}

const entryModules = new Set<string>();

/**
 * Puts all modules that the entry point imports statically into one chunk. Browsers open only six
 * connections per server, and a dozen small files would delay the API requests.
 */
function entryChunkName(
  id: string,
  context: { getModuleInfo(id: string): Rolldown.ModuleInfo | null },
) {
  if (entryModules.size === 0) {
    const stack = [join(import.meta.dirname, "src/main.tsx")];
    for (let moduleId = stack.pop(); moduleId; moduleId = stack.pop()) {
      if (entryModules.has(moduleId)) continue;
      entryModules.add(moduleId);
      stack.push(...(context.getModuleInfo(moduleId)?.importedIds ?? []));
    }
  }
  return entryModules.has(id) ? "first" : null;
}

export default defineConfig({
  // The server replaces "./" in index.html with the path of its public URL.
  base: "./",
  plugins: [react(), gzipAssets(), preloadFont()],
  build: {
    outDir: OUT_DIR,
    emptyOutDir: true,
    manifest: "manifest.json",
    // The licences of the bundled libraries and fonts require that every copy includes them.
    license: { fileName: "licenses.md" },
    target: "es2022",
    // The first versions that support light-dark(), which the stylesheets use.
    cssTarget: ["chrome123", "edge123", "firefox120", "safari17.5"],
    // The largest chunk is the first page (React, Mantine, the router and the overview), which is
    // one file on purpose: see `entryChunkName`. This limit, in kB before compression, corresponds to
    // the budget of 300 kB after compression that tests/e2e/site/test_size.py enforces.
    chunkSizeWarningLimit: 970,
    rolldownOptions: {
      input: { index: "index.html", manual: "src/manual/main.ts" },
      output: {
        codeSplitting: {
          groups: [
            { name: entryChunkName, debugName: "first" },
            // What the other pages share would otherwise be 70 files, of which a page needs up to 40.
            { name: "shared", minShareCount: 2 },
          ],
        },
      },
    },
    assetsInlineLimit: 0,
  },
  server: {
    proxy: { "^/(api|manual|healthz|readyz|metrics)": "http://127.0.0.1:8080" },
  },
  test: {
    include: ["src/**/*.test.{ts,tsx}"],
    environment: "node",
    // Importing React and Mantine again for each file would be most of the run. A test must
    // therefore restore any module state or global that it changes.
    isolate: false,
    pool: "threads",
  },
});
