// Bundles the parts of large libraries that Quorate uses into dist/lib, and points the compiled code at them. Their
// packages also contain source maps and builds for other platforms, and would add about 20 MB to an installation.
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { build } from 'rolldown';
import { MINIFY } from './build-minify.mjs';
import { readMapped, replaced, writeMapped } from './build-source-maps.mjs';

/** These libraries are `devDependencies`. Each becomes an ES module with the names that the product imports from it. */
const IMPORTED =
  /^(?:import|export) (.+) from "((?:@noble|@peculiar)\/[^"]+|chevrotain|hdr-histogram-js|msgpackr|pino)";$/gm;

/** The product loads these with `require` on first use. They become CommonJS, because Jest can require nothing else. */
const REQUIRED = [
  'fflate',
  ...['greek', 'indian', 'indonesian', 'lithuanian', 'nepali', 'serbian'].map(
    (language) => `@orama/stemmers/${language}`,
  ),
];
const REQUIRE_CALL = /\((["`])(fflate|@orama\/stemmers\/[^"`]+)\1\)/g;
const HIDDEN_REQUIRE = /\beval\('(require\("zlib"\)\.\w+)'\)/;

/** The native addon of msgpackr locates its binary relative to its own files, so it stays a dependency. */
export const MSGPACKR_ADDON = 'msgpackr-extract';

/**
 * Rewrites the modules and scripts in the given folders of dist, so it must run after they are built. Returns
 * the paths of the modules that the bundles contain.
 */
export async function buildLibraries(dist, folders) {
  const lib = path.join(dist, 'lib');
  const namesByLibrary = new Map();
  for (const file of folders.flatMap((folder) => codeFilesIn(path.join(dist, folder)))) {
    const prefix = path.relative(path.dirname(file), lib).replaceAll(path.sep, '/');
    const code = readFileSync(file, 'utf8');
    if (code.search(REQUIRE_CALL) === -1 && code.search(IMPORTED) === -1) continue;
    const required = replaced(
      readMapped(file),
      REQUIRE_CALL,
      (_, quote, library) => `(${quote}${prefix}/${library}.cjs${quote})`,
    );
    const linked = replaced(required, IMPORTED, (line, clause, library) => {
      namesByLibrary.set(library, [...(namesByLibrary.get(library) ?? []), ...namesIn(clause)]);
      return line.replace(`"${library}"`, `"${prefix}/${stemOf(library)}.js"`);
    });
    writeMapped(file, linked);
  }
  const imported = [...namesByLibrary].map(([library, names]) => [
    library,
    `export { ${[...new Set(names)].join(', ')} } from '${library}';`,
  ]);
  const required = REQUIRED.map((library) => [library, `module.exports = require('${library}');`]);
  return [
    ...(await bundle(lib, imported, 'esm', 'js')),
    ...(await bundle(lib, required, 'cjs', 'cjs')),
  ];
}

function codeFilesIn(dir) {
  const names = readdirSync(dir, { recursive: true }).filter((name) => /\.c?js$/.test(name));
  return names.map((name) => path.join(dir, name));
}

/** Returns the names that an import clause such as `pino` or `{ a, b as c }` takes from its module. */
function namesIn(clause) {
  if (/^[\w$]+$/.test(clause)) return ['default'];
  if (!/^\{.+\}$/.test(clause))
    throw new Error(`"import ${clause}" of a bundled library: import its default, or some names`);
  return clause.match(/(?<=[{,] ?)[\w$]+/g);
}

function stemOf(library) {
  return library.replace(/\.js$/, '');
}

/** Builds one file for each pair of a library and the source of its entry module. */
async function bundle(dir, entries, format, extension) {
  const idOf = (library) => path.join(dir, `${library}.entry.${extension}`);
  const sources = new Map(entries.map(([library, source]) => [idOf(library), source]));
  const filter = { id: /\.entry\.c?js$/ };
  const { output } = await build({
    input: Object.fromEntries(entries.map(([library]) => [stemOf(library), idOf(library)])),
    platform: 'node',
    external: [MSGPACKR_ADDON],
    logLevel: 'warn',
    plugins: [
      {
        name: 'entries',
        resolveId: { filter, handler: (id) => id },
        load: { filter, handler: (id) => sources.get(id) },
      },
      {
        // hdr-histogram-js hides its `require` of zlib from bundlers, and would fall back to a slower library.
        name: 'hidden-require',
        transform: {
          filter: { code: HIDDEN_REQUIRE },
          handler: (code) => code.replace(new RegExp(HIDDEN_REQUIRE, 'g'), '$1'),
        },
      },
    ],
    output: {
      dir,
      format,
      entryFileNames: `[name].${extension}`,
      chunkFileNames: `chunk-[name].${extension}`,
      comments: false,
      minify: MINIFY,
      postBanner: '// Contains libraries: see NOTICES.txt in dist.',
    },
  });
  return output.flatMap(({ moduleIds }) => moduleIds);
}
