// Bundles the node and `quorate/testing`, with their libraries, into scripts, because V8 can cache the bytecode of a
// script (cached-script.ts). database.cjs has the whole database. node.cjs takes that from database.cjs, and adds what
// a real process needs.
import { readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'rolldown';
import { MSGPACKR_ADDON } from './build-libraries.mjs';
import { minifiedScript } from './build-minify.mjs';
import { write } from './build-modules.mjs';
import { readMapped, replaced, withFirstLine, writeMapped } from './build-source-maps.mjs';

/** A node must share the errors module with the command line, which uses its class to tell failures from bugs. */
const SHARED_ERRORS = 'quorate:errors';

/** The import of a mutant check or a coverage probe. */
const SIM_HOOK = /\/sim-hooks\//;
/** The state that every hook reads, and the forms of a branch that the bundler should have removed. */
const SIM_HOOK_REMAINS = /\b(mutantState|probeState|if \(!?false\b|(?<![=?]{2} )false (\?|&&) ).*/;

const ENTRY = /\.cjs\.mjs$/;
const LATE_IMPORT = /\bimport\(("\.[^"]+")\)/g;

/** Builds the scripts and their entry points. Returns the paths of the modules that they contain. */
export async function buildScripts(dist) {
  const at = (file) => path.join(dist, file);
  const files = {
    'database.cjs': at('src/bin/database.cjs'),
    'node.cjs': at('src/bin/node.cjs'),
  };
  const testingIndex = at('src/testing/index.js');
  // The first import turns on the native addon of msgpackr. The second makes the bundler put all shared code in one file.
  const nodeSource = `import 'msgpackr';
    import '../testing/index.js';
    export * from '../app/host/process/node-process.js';`;
  const externals = {
    [at('base/errors.js')]: SHARED_ERRORS,
    // This package locates its native addon relative to its own files, so it cannot be bundled.
    'classic-level': 'classic-level',
    [MSGPACKR_ADDON]: MSGPACKR_ADDON,
  };
  let testingExports;
  const options = entryOf(files['node.cjs'], nodeSource, [
    {
      name: 'modules',
      load: {
        filter: { id: /\.[cm]?js$/ },
        handler: (id) => withImportsAtOnce(withoutSimHooks(readModule(dist, id))),
      },
    },
    {
      name: 'libraries',
      resolveId: {
        filter: { id: /^[^.]|[\\/]errors\.js$/ },
        handler(name, importer) {
          // The native addon takes longer to load than it saves in a test, so only the node's entry imports it.
          if (name === 'msgpackr' && !ENTRY.test(importer))
            return this.resolve('msgpackr/pack', importer);
          const id = externals[name.startsWith('.') ? path.join(importer, '..', name) : name];
          return id === undefined ? null : { id, external: true };
        },
      },
      buildEnd() {
        const id = [...this.getModuleIds()].find((each) => path.normalize(each) === testingIndex);
        testingExports = this.getModuleInfo(id).exports;
      },
    },
  ]);
  const { output } = await build({
    ...options,
    input: { database: testingIndex, node: options.input },
    preserveEntrySignatures: 'allow-extension',
    transform: { inject: await exportsIn(at('src/testing/host-globals.js')) },
    write: false,
    output: {
      dir: at('src/bin'),
      sourcemap: 'hidden',
      sourcemapExcludeSources: true,
      format: 'cjs',
      strict: true,
      // Node's global `Buffer` is a getter, which V8 would call for every use.
      intro: 'const { Buffer } = globalThis;',
      charset: 'ascii',
      entryFileNames: '[name].cjs',
      dynamicImportInCjs: false,
      comments: false,
    },
  });
  const chunks = output.filter(({ type }) => type === 'chunk');
  if (chunks.length !== 2)
    throw new Error(
      `expected two scripts, but got ${chunks.map(({ fileName }) => fileName).join(', ')}`,
    );
  for (const { fileName, code, map } of chunks) writeScript(files[fileName], code, map);
  await buildTestingEntries(at('src/testing'), testingExports);
  buildNodeEntry(at('src/bin/node-entry.js'));
  return chunks.flatMap(({ moduleIds }) => moduleIds);
}

/** The frames of a library name its installed file, so its own source map is left out. */
function readModule(dist, file) {
  const isOwn = path.normalize(file).startsWith(dist + path.sep);
  return isOwn ? readMapped(file) : { code: readFileSync(file, 'utf8'), map: null };
}

/** Replaces the module through which `quorate start` imports the node with one that runs the scripts. */
function buildNodeEntry(file) {
  const lines = [
    `import { fileURLToPath } from 'node:url';`,
    `import * as errors from '../../base/errors.js';`,
    `import { exportsOfScript } from './cached-script.js';`,
    `const shared = { '${SHARED_ERRORS}': errors };`,
    `const run = (name) => exportsOfScript(fileURLToPath(new URL(name, import.meta.url)), shared);`,
    `shared['./database.cjs'] = run('database.cjs');`,
    `export const { runNode } = run('node.cjs');`,
  ];
  write(file, `${lines.join('\n')}\n`);
  rmSync(`${file}.map`);
}

/** Returns an `inject` option that makes the exports of a module replace the globals of the same names. */
async function exportsIn(file) {
  const names = Object.keys(await import(pathToFileURL(file).href));
  return Object.fromEntries(names.map((name) => [name, [file, name]]));
}

function writeScript(file, bundle, { version, sources, names, mappings }) {
  const [hook] = SIM_HOOK_REMAINS.exec(bundle) ?? [];
  if (hook !== undefined) throw new Error(`${file} must not contain simulator hooks: ${hook}`);
  const wrapped = withFirstLine('(function (exports, require, __filename, __dirname) {', {
    code: `${bundle}\n})`,
    map: { version, sources, names, mappings },
  });
  const script = minifiedScript(file, wrapped);
  const [line] = /^.*[^\0-\x7f].*$/m.exec(script.code) ?? [];
  if (line !== undefined) throw new Error(`${file} must be ASCII; use escapes in: ${line}`);
  const head = '// Run by cached-script.js. Contains libraries: see NOTICES.txt in dist.';
  writeMapped(file, withFirstLine(head, script));
}

/**
 * Turns mutant checks and coverage probes into dead code, which the bundler removes together with the broken branches.
 * `quorate sim` and the tests do not use the scripts, so they keep the hooks.
 */
function withoutSimHooks(module) {
  if (!SIM_HOOK.test(module.code)) return module;
  const checked = replaced(module, /(?<!function |\.)\bisBroken\([^()]+\)/g, () => 'false');
  if (!module.code.includes('/sim-hooks/probe.js')) return checked;
  // A probe's argument has a string literal. That tells it from a local function of the same name.
  return replaced(checked, /(?<![.#])\breached\((?=[^()]*['"])/g, (call) => `false && ${call}`);
}

/**
 * Rewrites dynamic imports as static ones. Otherwise the bundler would wrap their dependencies in functions and turn
 * their constants into variables.
 */
function withImportsAtOnce(module) {
  const names = [];
  const { code, map } = replaced(
    module,
    LATE_IMPORT,
    (_, name) => `Promise.resolve(late${names.push(name) - 1})`,
  );
  const imports = names.map((name, i) => `import * as late${i} from ${name};`);
  return { code: [code, ...imports].join('\n'), map };
}

/** Builds the entry points for `require` and `import`, so that both return the same objects. */
async function buildTestingEntries(dir, names) {
  const file = path.join(dir, 'entry.cjs');
  const list = `{ ${names.join(', ')} }`;
  const text = `
    import path from 'node:path';
    import * as errors from '../../base/errors.js';
    import { exportsOfScript } from '../bin/cached-script.js';
    export const ${list} = exportsOfScript(path.join(__dirname, '../bin/database.cjs'), { '${SHARED_ERRORS}': errors });`;
  await build({ ...entryOf(file, text, []), output: { file, format: 'cjs', strict: true } });
  write(
    path.join(dir, 'entry.js'),
    `import { createRequire } from 'node:module';\n` +
      `export const ${list} = createRequire(import.meta.url)('./entry.cjs');\n`,
  );
}

/** Builds the entry points of `quorate/coord`. The one for `import` re-exports the one for `require`. */
export async function buildCoordEntries(dir) {
  const file = path.join(dir, 'entry.cjs');
  const { output } = await build({
    ...entryOf(file, `export * from './index.js';`, []),
    output: { file, format: 'cjs', strict: true },
  });
  const names = output[0].exports.join(', ');
  write(
    path.join(dir, 'entry.js'),
    `import coord from './entry.cjs';\nexport const { ${names} } = coord;\n`,
  );
}

/** Returns build options for a virtual entry module with the source `text`, located next to `file`. */
function entryOf(file, text, plugins) {
  const id = `${file}.mjs`;
  const entry = {
    name: 'entry',
    resolveId: { filter: { id: ENTRY }, handler: () => id },
    load: { filter: { id: ENTRY }, handler: () => text },
  };
  return { input: id, platform: 'node', logLevel: 'warn', plugins: [entry, ...plugins] };
}
