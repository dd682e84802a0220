// Bundles the node and `quorate/testing`, with their libraries, into one script each, because V8 can cache the bytecode
// of a script (cached-script.ts). The code is not minified, so stack traces stay readable, and a comment marks the
// start of each module.
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'rolldown';
import { write } from './build-modules.mjs';

/**
 * The node script must share the errors module with the command line, which uses its class to distinguish failures from
 * bugs.
 */
const SHARED_ERRORS = 'quorate:errors';

/** The import of a mutant check or a coverage probe. */
const SIM_HOOK = /\/sim-hooks\//;
/** The state that every hook reads, and the forms of a branch that the bundler should have removed. */
const SIM_HOOK_REMAINS = /\b(mutantState|probeState|if \(!?false\b|(?<![=?]{2} )false (\?|&&) ).*/;

const LATE_IMPORT = /\bimport\(("\.[^"]+")\)/;

/**
 * Builds the scripts. Returns stub source code, by file path, that replaces the bundled modules in the command line.
 * `otherModuleIds` are the modules of the other bundles, whose libraries also need a notice.
 */
export async function buildScripts(dist, otherModuleIds) {
  const at = (file) => path.join(dist, file);
  const testing = await buildScript(at('src/testing/testing.cjs'), {
    exports: `export * from './index.js';`,
    // Use msgpackr without its native addon, which takes longer to load than it saves in a test.
    aliases: { msgpackr: 'msgpackr/pack' },
    externals: {},
    inject: await exportsIn(at('src/testing/host-globals.js')),
  });
  const node = await buildScript(at('src/bin/node.cjs'), {
    // `createCluster` is included because an in-memory cluster is used to warm up the bytecode cache.
    exports: `export * from '../app/host/process/node-process.js';
      export { createCluster } from '../testing/index.js';`,
    aliases: {},
    externals: {
      [at('base/errors.js')]: SHARED_ERRORS,
      // These packages locate their native addons relative to their own files, so they cannot be bundled.
      'classic-level': 'classic-level',
      msgpackr: 'msgpackr',
    },
  });
  await buildTestingEntries(at('src/testing'), testing.exports);
  write(at('NOTICES.txt'), noticesOf([...testing.moduleIds, ...node.moduleIds, ...otherModuleIds]));
  // The stub ends up in a chunk of the command line, so `import.meta.url` is in the folder of node.cjs.
  return {
    [at('src/app/host/process/node-process.js')]: `
      import { fileURLToPath } from 'node:url';
      import * as errors from '../../../../base/errors.js';
      import { ensureCache, runScript } from '../../../bin/cached-script.js';
      const file = fileURLToPath(new URL('node.cjs', import.meta.url));
      ensureCache(file);
      export const { runNode } = runScript(file, { '${SHARED_ERRORS}': errors }).exports;`,
  };
}

/** Returns an `inject` option that makes the exports of a module replace the globals of the same names. */
async function exportsIn(file) {
  const names = Object.keys(await import(pathToFileURL(file).href));
  return Object.fromEntries(names.map((name) => [name, [file, name]]));
}

async function buildScript(file, { exports, aliases, externals, inject = {} }) {
  const { output } = await build({
    ...entryOf(file, exports, [
      { name: 'sim-hooks', transform: { filter: { code: SIM_HOOK }, handler: withoutSimHooks } },
      {
        name: 'libraries',
        // Replace this module, because it loads chevrotain with a top-level `await`, which a CommonJS script cannot
        // contain.
        load: {
          filter: { id: /parser[\\/]chevrotain\.js$/ },
          handler: () => `export * from 'chevrotain';`,
        },
        transform: { filter: { code: LATE_IMPORT }, handler: withImportsAtOnce },
        resolveId: {
          filter: { id: /^[^.]|[\\/]errors\.js$/ },
          handler(name, importer) {
            if (name in aliases) return this.resolve(aliases[name], importer);
            const id = externals[name.startsWith('.') ? path.join(importer, '..', name) : name];
            return id === undefined ? null : { id, external: true };
          },
        },
      },
    ]),
    transform: { inject },
    write: false,
    output: {
      format: 'cjs',
      strict: true,
      // Node's global `Buffer` is a getter, which V8 would call for every use.
      intro: 'const { Buffer } = globalThis;',
      charset: 'ascii',
      codeSplitting: false,
      dynamicImportInCjs: false,
      comments: false,
    },
  });
  const [chunk] = output;
  const [line] = /^.*[^\0-\x7f].*$/m.exec(chunk.code) ?? [];
  if (line !== undefined) throw new Error(`${file} must be ASCII; use escapes in: ${line}`);
  const [hook] = SIM_HOOK_REMAINS.exec(chunk.code) ?? [];
  if (hook !== undefined) throw new Error(`${file} must not contain simulator hooks: ${hook}`);
  const head = '// Run by cached-script.js. Contains libraries: see NOTICES.txt in dist.';
  write(
    file,
    `${head}\n(function (exports, require, __filename, __dirname) {\n${chunk.code}\n})\n`,
  );
  return chunk;
}

/**
 * Turns mutant checks and coverage probes into dead code, which the bundler removes together with the broken branches.
 * `quorate sim` and the tests do not use the scripts, so they keep the hooks.
 */
function withoutSimHooks(code) {
  const checked = code.replace(/(?<!function |\.)\bisBroken\([^()]+\)/g, 'false');
  if (!code.includes('/sim-hooks/probe.js')) return checked;
  // A probe's argument has a string literal. That tells it from a local function of the same name.
  return checked.replace(/(?<![.#])\breached\((?=[^()]*['"])/g, 'false && $&');
}

/**
 * Rewrites dynamic imports as static ones. Otherwise the bundler would wrap their dependencies in functions and turn
 * their constants into variables.
 */
function withImportsAtOnce(code) {
  const names = [];
  const late = new RegExp(LATE_IMPORT, 'g');
  const body = code.replace(late, (_, name) => `Promise.resolve(late${names.push(name) - 1})`);
  return [body, ...names.map((name, i) => `import * as late${i} from ${name};`)].join('\n');
}

/** Builds the entry points for `require` and `import`, so that both return the same objects. */
async function buildTestingEntries(dir, names) {
  const file = path.join(dir, 'entry.cjs');
  const list = `{ ${names.join(', ')} }`;
  const text = `
    import path from 'node:path';
    import { exportsOfScript } from '../bin/cached-script.js';
    export const ${list} = exportsOfScript(path.join(__dirname, 'testing.cjs'));`;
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
    resolveId: { filter: { id: /\.cjs\.mjs$/ }, handler: () => id },
    load: { filter: { id: /\.cjs\.mjs$/ }, handler: () => text },
  };
  return { input: id, platform: 'node', logLevel: 'warn', plugins: [entry, ...plugins] };
}

/** Returns the license notices of the packages that contain the given modules. */
function noticesOf(modules) {
  const packages = modules.flatMap(
    (file) => /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(file) ?? [],
  );
  const notices = [...new Set(packages)].sort().map((dir) => {
    const manifest = JSON.parse(readFileSync(path.join(dir, 'package.json'), 'utf8'));
    return [`==== ${manifest.name} ${manifest.version}`, ...licencesIn(dir, manifest)].join('\n\n');
  });
  return ['The scripts (*.cjs) and the console contain parts of these libraries.', ...notices].join(
    '\n\n',
  );
}

/** Returns a package's license files, or else the license section of its README. */
function licencesIn(dir, manifest) {
  const read = (name) => readFileSync(path.join(dir, name), 'utf8');
  const files = readdirSync(dir).filter((name) => /^(licen[cs]e|notice)/i.test(name));
  if (files.length > 0) return files.map(read);
  // Some packages of the AWS SDK are published without the license file that the others have.
  if (manifest.name.startsWith('@aws-sdk/') && manifest.license === 'Apache-2.0')
    return [read('../core/LICENSE')];
  const section = /^#+ licen[cs]e[^]*/im.exec(read('README.md'));
  if (section === null)
    throw new Error(`${dir} has no license text to include with its bundled copy`);
  return section;
}
