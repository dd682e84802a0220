/** Builds dist: the program and the two libraries, their type declarations, and the console's pages (ADR 0031). */
import path from 'node:path';
import type { RolldownOptions } from 'rolldown';
import { defineConfig } from 'rolldown';
import { dts } from 'rolldown-plugin-dts';
import { dataNotices } from './src/build/notices.ts';
import { pageAssets, pageNotices } from './src/build/page-assets.ts';
import * as hostGlobals from './src/testing/host-globals.ts';

const PAGE = 'src/app/console/page';
const HOST_GLOBALS = path.resolve('src/testing/host-globals.ts');
/** These libraries are loaded through host-require.cjs, which says why. */
const HOST_LIBRARIES = {
  chevrotain: path.resolve('src/build/host/chevrotain.cjs'),
  msgpackr: path.resolve('src/build/host/msgpackr.cjs'),
};

const isPackage = (name: string): boolean => !name.startsWith('.') && !path.isAbsolute(name);

const product: RolldownOptions = {
  input: {
    'src/bin/quorate': './src/bin/quorate.ts',
    'src/bin/call-worker': './src/bin/call-worker.ts',
    'src/coord/entry': './src/bin/entries/coord.ts',
    'src/testing/entry': './src/bin/entries/testing.ts',
    // A file of its own, which loads after the entry has turned on the compile cache and the source maps.
    'src/testing/index': './src/testing/index.ts',
  },
  platform: 'node',
  external: (name) => isPackage(name) && !Object.hasOwn(HOST_LIBRARIES, name),
  resolve: { alias: HOST_LIBRARIES },
  transform: {
    inject: Object.fromEntries(
      Object.keys(hostGlobals).map((name) => [name, [HOST_GLOBALS, name]]),
    ),
  },
  plugins: [
    dataNotices(),
    {
      name: 'module-type',
      generateBundle() {
        this.emitFile({
          type: 'asset',
          fileName: 'package.json',
          source: '{ "type": "commonjs" }\n',
        });
      },
    },
  ],
  output: {
    dir: 'dist',
    cleanDir: true,
    // Jest can load only CommonJS, and `import` can load both kinds.
    format: 'cjs',
    strict: true,
    // In a linked package, Jest would pass every `.js` file through Babel.
    chunkFileNames: 'chunks/[name]-[hash].cjs',
    // V8 stores a source with any other character at two bytes for each.
    charset: 'ascii',
    comments: false,
    // Node's global `Buffer` is a getter, which V8 would call for every use.
    intro: 'const { Buffer } = globalThis;',
    // A shared chunk exports getters, which would slow down a transaction by a tenth. No export is ever reassigned.
    outro: ({ isEntry }) => (isEntry ? '' : 'module.exports = { ...exports };'),
    sourcemap: true,
    sourcemapExcludeSources: true,
  },
};

const declarations: RolldownOptions = {
  input: {
    'src/coord/entry.d': './src/coord/index.ts',
    'src/testing/entry.d': './src/testing/index.ts',
  },
  external: isPackage,
  plugins: [dts({ generator: 'oxc', dtsOnly: true, sourcemap: false })],
  output: { dir: 'dist' },
};

/** Each page is one self-contained script, because `quorate sim --page` copies one into an HTML file. */
function page(name: string, entry: string): RolldownOptions {
  return {
    input: { [name]: `./${PAGE}/${entry}` },
    platform: 'browser',
    tsconfig: `${PAGE}/tsconfig.json`,
    plugins: [pageAssets(PAGE)],
    output: { dir: `dist/${PAGE}`, format: 'iife', comments: false, postBanner: pageNotices },
  };
}

export default defineConfig([
  product,
  declarations,
  page('console', 'main.tsx'),
  page('replay', 'replay/main.tsx'),
]);
