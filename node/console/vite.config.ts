import { createHash } from 'node:crypto';
import { realpathSync } from 'node:fs';
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import react from '@vitejs/plugin-react';
import { defineConfig, type Plugin } from 'vite';

const src = fileURLToPath(new URL('./src', import.meta.url));
/** A node of `yunbase dev` that answers while one develops. */
const node = process.env.YUNBASE_URL ?? 'http://127.0.0.1:7600';

/** Names the files that are loaded on demand, so that the page can get them before its node dies: `src/app/later.ts`. */
function nameLaterFiles(): Plugin {
  return {
    name: 'later-files',
    apply: 'build',
    transformIndexHtml: {
      order: 'post',
      handler: (_, { bundle = {} }) => {
        const later = Object.values(bundle).filter((file) => file.type === 'chunk' && !file.isEntry);
        const content = later
          .map((file) => `/console/${file.fileName}`)
          .sort()
          .join(' ');
        return [{ tag: 'meta', attrs: { name: 'yunbase-later', content }, injectTo: 'head' }];
      },
    },
  };
}

/** The texts of other pages that the home page shows too. */
const FIRST_WORDS: Record<string, string[]> = { access: ['acts', 'audit'], cluster: ['calm', 'events', 'findings'] };

/** Splits those files of translations: `?first.json` imports these texts, and `?rest.json` the others. */
function splitWords(): Plugin {
  return {
    name: 'split-words',
    enforce: 'pre',
    transform(json, id) {
      const [, page = '', part] = /(\w+)\.json\?(first|rest)\.json$/.exec(id) ?? [];
      const first = FIRST_WORDS[page];
      if (!first) return undefined;
      const kept = Object.entries(JSON.parse(json)).filter(([key]) => first.includes(key) === (part === 'first'));
      return JSON.stringify(Object.fromEntries(kept));
    },
  };
}

/** Vite's own class names end in a line number, which compresses badly. */
function className(name: string, file: string): string {
  return `_${createHash('sha256').update(relative(src, file)).digest('base64url').slice(0, 5)}_${name}`;
}

/** What a node says with the page, so that tests of its parts find what the policy forbids: `node/src/console.rs`. */
const TEST_NONCE = 'dGVzdHM=';
const policy = [
  "default-src 'none'",
  "script-src 'self'",
  `style-src 'self' 'nonce-${TEST_NONCE}'`,
  "font-src 'self'",
  "img-src 'self' data: blob:",
  "media-src 'self' blob:",
  "frame-src 'self'",
  "connect-src 'self' http://localhost:*",
  "base-uri 'none'",
  "form-action 'none'",
].join('; ');

function fixNonce(): Plugin {
  return { name: 'fix-nonce', transformIndexHtml: (html) => html.replaceAll('%CSP_NONCE%', TEST_NONCE) };
}

export default defineConfig(({ mode }) => ({
  base: '/console/',
  plugins: [react(), nameLaterFiles(), splitWords(), mode === 'parts' && fixNonce()],
  preview: { headers: { 'content-security-policy': policy } },
  css: { modules: { generateScopedName: className } },
  resolve: { alias: { '@': src } },
  build: {
    outDir: process.env.YUNBASE_CONSOLE_OUT ?? 'dist',
    // Phones open the confirmation of a scan in whatever browser their scanner has.
    target: ['chrome107', 'safari16', 'firefox110'],
    // One file: a page must not lack its style because the node that served it has died.
    cssCodeSplit: false,
    // Content Security Policy lets no images in that are part of the style.
    assetsInlineLimit: 0,
    reportCompressedSize: false,
  },
  server: {
    // Packages are installed outside of the repository; the command line has the templates of functions.
    fs: {
      allow: [
        '.',
        '../commands/project/src/functions/templates',
        realpathSync(fileURLToPath(new URL('./node_modules', import.meta.url))),
      ],
    },
    proxy: Object.fromEntries(
      ['/yunbase.v1.', '/healthz', '/openapi.json', '/storage', '/v1/storages'].map((path) => [path, node]),
    ),
  },
}));
