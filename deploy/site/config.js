/** The configuration of VitePress. `build.js` writes `settings.json` beside a copy of it. @module */

import { slug } from "github-slugger";
import settings from "./settings.json";

/** @type {import("vitepress").UserConfig} */
export default {
  title: "Ursula",
  description: "A distributed, self-hosted server for the Durable Streams Protocol",
  head: [["link", { rel: "icon", href: "data:," }]],
  srcDir: "pages",
  outDir: settings.outDir,
  // The pages are written for GitHub: they link to its anchors, and braces are plain text.
  markdown: {
    anchor: { slugify: slug },
    attrs: { disable: true },
    config({ renderer: { rules } }) {
      const render = rules.code_inline;
      rules.code_inline = (...args) => render(...args).replace("<code", "<code v-pre");
    },
  },
  themeConfig: {
    nav: [{ text: "Manual", link: "/docs/" }, { text: "Benchmarks", link: "/bench/" }],
    sidebar: settings.sidebar,
    outline: [2, 3],
    search: {
      provider: "local",
      options: {
        detailedView: true,
        miniSearch: {
          options: { tokenize, processTerm },
          searchOptions: { boostDocument, fuzzy, weights: { fuzzy: 0.1, prefix: 0.3 } },
        },
      },
    },
  },
  // The search index is one large chunk, which only loads for the first search.
  vite: { build: { chunkSizeWarningLimit: 2_000 } },
  buildEnd: ({ outDir }) => console.log(`To view it: npx http-server -a 127.0.0.1 "${outDir}"`),
};

// These functions run in the browser, too, so they can't refer to anything outside.

/**
 * Keeps names such as `--auth-file` and `not_ready` whole. The index also gets their parts.
 *
 * @param {string} text
 * @param {string} [field] undefined for a query
 */
function tokenize(text, field) {
  const names = text.match(/(?:--)?[\p{L}\d]+(?:[_-][\p{L}\d]+)*/gu) ?? [];
  if (field === undefined) return names;
  return names.flatMap((
    name,
  ) => [...new Set([name, name.replace("--", ""), ...name.split(/[_-]/)])]);
}

/** Drops the words of a question that are on every page. @param {string} term */
function processTerm(term) {
  return /^(an?|the|to|of|in|i|my|do|is|how|what)$/i.test(term) ? null : term.toLowerCase();
}

/** Allows typos in long words only, or "login" would find "logic". @param {string} term */
function fuzzy(term) {
  return term.length > 5 && 0.2;
}

/** Ranks guides first, then references, and the pages for contributors last. @param {string} url */
function boostDocument(url) {
  if (/\/(ARCHITECTURE|CONTRIBUTING|DESIGN)\.html/.test(url)) return 1e-4;
  const source = /\/(ctl|folds|http|node|shard|stream|tests)\/([\w/]+\/)?(#|$)/;
  if (source.test(url)) return 1e-4;
  return /\/(bench|reference)\/|\/(admin-api|metrics|routes)\.html/.test(url) ? 0.4 : 1;
}
