/**
 * Tests the output of `npm pack`. The package must contain only what users need, and must run with only its declared
 * dependencies.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { isBuiltin } from 'node:module';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { helpOf } from '../../src/bin/cli/command-line.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { ROOT } from '../support/project-root.ts';

interface Manifest {
  readonly version: string;
  readonly scripts: Readonly<Record<string, string>>;
  readonly dependencies: Readonly<Record<string, string>>;
  readonly engines: { readonly node: string };
}

const manifest = JSON.parse(fs.readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as Manifest;
let dir = '';
let files: string[] = [];

const PACKAGE = 'node_modules/quorate';

/** Runs Node.js in a project that has the package installed. */
function node(...args: string[]): string {
  return execFileSync(process.execPath, args, { cwd: dir, encoding: 'utf8', stdio: 'pipe' });
}

function read(file: string): string {
  return fs.readFileSync(path.join(dir, PACKAGE, file), 'utf8');
}

const scripts = (): string[] => files.filter((file) => /^dist\/.*\.c?js$/.test(file));

function quorate(...args: string[]): string {
  return node(`${PACKAGE}/dist/src/bin/quorate.js`, ...args);
}

function runModule(text: string, ...flags: string[]): string {
  return node(...flags, '--input-type=module', '--eval', text);
}

/** Returns `file:line` for the only place in a source file that has the text. */
function placeOf(file: string, text: string): string {
  const [before = '', ...others] = fs.readFileSync(path.join(ROOT, file), 'utf8').split(text);
  expect(others.length, `${text} in ${file}`).toBe(1);
  return `${file}:${before.split('\n').length}`;
}

function placesIn(trace: string): string[] {
  return Array.from(
    trace.matchAll(/node_modules\/quorate\/([\w/-]+\.ts:\d+):\d+\)?$/gm),
    ([, place = '']) => place,
  );
}

const FAILING_BUILTIN = path.join(ROOT, 'test/support/failing-builtin.cjs');
const failingShift = (bits: number): string => `SELECT repeat('1', ${bits})::bit(${bits}) >> 1`;
const shiftPlaces = (): string[] => [
  placeOf('sql/functions/groups/bit-strings.ts', '.padStart('),
  placeOf('sql/functions/groups/bit-strings.ts', 'shiftedLeft(bits, -by)'),
];

beforeAll(() => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-package-'));
  // `npm test` has already compiled the code, so skip the script that would compile it again.
  execFileSync('npm', ['pack', '--ignore-scripts', '--silent', '--pack-destination', dir], {
    cwd: ROOT,
  });
  execFileSync('tar', ['xzf', `quorate-${manifest.version}.tgz`], { cwd: dir });
  files = fs
    .readdirSync(path.join(dir, 'package'), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) =>
      path.relative(path.join(dir, 'package'), path.join(entry.parentPath, entry.name)),
    );
  for (const name of Object.keys(manifest.dependencies)) {
    const link = path.join(dir, 'node_modules', name);
    fs.mkdirSync(path.dirname(link), { recursive: true });
    fs.symlinkSync(path.join(ROOT, 'node_modules', name), link);
  }
  fs.renameSync(path.join(dir, 'package'), path.join(dir, PACKAGE));
});

afterAll(() => fs.rmSync(dir, { recursive: true, force: true }));

it('has the compiled program, and neither tests nor sources', () => {
  const page = 'dist/src/app/console/page/';
  const others = files.filter(
    (file) =>
      !/^dist\/(chunks|src)\/.*\.(c?js|c?js\.map|d\.ts)$/.test(file) &&
      !file.startsWith(page) &&
      !/^(docs|examples)\/|^bench\/results\.md$/.test(file),
  );
  expect(others.sort()).toEqual([
    'CHANGELOG.md',
    'CONTRIBUTING.md',
    'LICENSE',
    'README.md',
    'bench/README.md',
    'dist/NOTICES.txt',
    'dist/package.json',
    'package.json',
  ]);
  expect(files).toContain('dist/src/bin/quorate.js');
  for (const name of [
    'index.html',
    'icon.svg',
    'console.js',
    'console.css',
    'replay.js',
    'replay.css',
  ]) {
    expect(files).toContain(page + name);
  }
});

it('is not packed without its program, in a clone that cannot compile', () => {
  const clone = path.join(dir, 'clone');
  for (const file of ['src/bin/setup.mjs', 'src/bin/entries/require-node.mjs'])
    fs.cpSync(path.join(ROOT, file), path.join(clone, file));
  const { version, scripts } = manifest;
  const identity = { name: 'quorate', version };
  fs.writeFileSync(path.join(clone, 'package.json'), JSON.stringify({ ...identity, scripts }));
  fs.writeFileSync(path.join(clone, 'package-lock.json'), JSON.stringify(identity));
  const { status, stderr } = spawnSync('npm', ['pack', '--offline'], {
    cwd: clone,
    encoding: 'utf8',
  });
  expect(stderr).toMatch(/installing packages[^]*quorate: .* failed/);
  expect(status).toBe(1);
  expect(fs.readdirSync(clone)).not.toContain(`quorate-${version}.tgz`);
});

it('contains the target of every relative link and image in its pages, and the deployment files', () => {
  const missing = files
    .filter((file) => file.endsWith('.md'))
    .flatMap((file) => {
      const text = fs.readFileSync(path.join(dir, PACKAGE, file), 'utf8');
      const prose = text.replace(/```[\s\S]*?```/g, '');
      const links = prose.matchAll(
        /(?:\]\(|^\[[^\]]+\]: |\b(?:src|srcset|href)=")(?![a-z]+:)([^)#"\s]+)/gm,
      );
      return Array.from(links, ([, target = '']) => path.join(path.dirname(file), target))
        .filter((target) => !fs.existsSync(path.join(dir, PACKAGE, target)))
        .map((target) => `${file}: ${target}`);
    });
  expect(missing).toEqual([]);
  for (const name of fs.readdirSync(path.join(ROOT, 'docs/deploy'))) {
    expect(files).toContain(`docs/deploy/${name}`);
  }
});

it('has no script that npm runs, or warns about, at installation', () => {
  const hooks = Object.keys(manifest.scripts).filter((name) =>
    /^((pre|post)?install|prepare)$/.test(name),
  );
  expect(hooks).toEqual([]);
});

it('has the libraries as dependencies, and no copy of them', () => {
  const code = scripts()
    .filter((file) => !file.includes('/page/'))
    .map(read)
    .join('\n');
  const loaded = Array.from(
    code.matchAll(/(?:require|import|InHost)\("((?:@[\w-]+\/)?\w[\w:-]*)/g),
  );
  const names = new Set(loaded.map(([, name = '']) => name).filter((name) => !isBuiltin(name)));
  expect([...names]).toContain('pino');
  expect([...names.difference(new Set(Object.keys(manifest.dependencies)))]).toEqual([]);
  expect(code.match(/^\/\/ node_modules\/.*/gm)).toBeNull();
  expect(code).toMatch(/^\/\/ sql\/parser\/parse\.ts$/m);
});

it("has the licenses of the libraries in the console's script", () => {
  const script = read('dist/src/app/console/page/console.js');
  expect(script).toMatch(/Contains preact[^]*Permission[^]*Contains uplot[^]*Permission/);
});

it('has the text of each license that a data file names', () => {
  const notices = read('dist/NOTICES.txt').split('\n==== ');
  const dataFiles = fs.globSync('{base,sql,src}/**/data/*.json', { cwd: ROOT });
  expect(dataFiles).not.toEqual([]);
  const missing = dataFiles.flatMap((file) => {
    const { license } = JSON.parse(fs.readFileSync(path.join(ROOT, file), 'utf8')) as {
      license: string;
    };
    const names = license.split(/\.(?: |$)/).filter((each) => /^(?!Copyright )./.test(each));
    expect(names, file).not.toEqual([]);
    return names
      .filter((name) => name !== 'The license of Quorate')
      .filter((name) => {
        const notice = notices.find((each) => each.startsWith(`${name}\n`)) ?? '';
        const hasText = /"AS IS"|is in the public domain/.test(notice);
        return !hasText || !notice.includes(`\n${file}\n`);
      })
      .map((name) => `${file}: ${name}`);
  });
  expect(missing, 'add the text to src/build/licenses and notices.ts').toEqual([]);
});

it('has one copy of the database, and no benchmark that needs a clone', () => {
  const filesWith = (pattern: RegExp) => scripts().filter((file) => pattern.test(read(file)));
  expect(filesWith(/class QuorateSession\b|QuorateSession = class/)).toHaveLength(1);
  expect(filesWith(/^\/\/ bench\/run-command\.ts$/m)).toHaveLength(1);
  expect(filesWith(/^\/\/ bench\/(results|targets|cost)\//m)).toEqual([]);
});

it('copies the exports of a chunk only once they are final', () => {
  const chunks = scripts().filter((file) => file.startsWith('dist/chunks/'));
  const unset = node(
    '--print',
    `${JSON.stringify(chunks)}.filter((file) => Object.values(require('./${PACKAGE}/' + file)).includes(undefined))`,
  );
  expect(unset).toBe('[]\n');
  const sources = fs.globSync('{base,storage,cluster,sql,src,bench}/**/*.ts', { cwd: ROOT });
  const isMutable = (file: string) =>
    /^export (let|var) /m.test(fs.readFileSync(path.join(ROOT, file), 'utf8'));
  expect(sources.filter(isMutable)).toEqual([]);
});

it('finds the libraries that it loads on first use', () => {
  const output = runModule(`
    import { createCluster } from 'quorate/testing';
    const cluster = await createCluster({ nodes: 1 });
    const languages = await cluster.query("SELECT cfgname FROM pg_ts_config WHERE cfgname NOT IN ('simple', 'yiddish')");
    for (const { cfgname } of languages.rows) 
      await cluster.query(\`CREATE TEXT SEARCH DICTIONARY plain_\${cfgname} (TEMPLATE = snowball, LANGUAGE = \${cfgname});
        SELECT ts_lexize('plain_\${cfgname}', 'nodes')\`);
    const { rows } = await cluster.query(\`SELECT 'a' < 'B' COLLATE "de-x-icu" AS sorts, to_tsvector('greek', 'ΚΟΜΒΟΙ')::text AS stem\`);
    await cluster.close();
    console.log(languages.rows.length, rows[0].sorts, rows[0].stem);`);
  expect(output).toBe("27 true 'κομβ':1\n");
});

it('exports nothing but its two libraries and its manifest', () => {
  for (const name of ['dist/src/testing/entry.js', 'dist/src/bin/quorate', 'package', 'LICENSE'])
    expect(() => runModule(`import 'quorate/${name}'`)).toThrow('ERR_PACKAGE_PATH_NOT_EXPORTED');
});

it.each([
  ['the program', path.join(PACKAGE, 'dist/src/bin/quorate.js'), '--version'],
  ['quorate/testing', '--eval', "require('quorate/testing')"],
  ['quorate/coord', '--eval', "require('quorate/coord')"],
  ['the setup of a clone', path.join(ROOT, 'src/bin/setup.mjs')],
])('%s refuses an older Node.js with one line', (_, ...args) => {
  const oldest = manifest.engines.node.slice('>='.length);
  const [major = 0, minor = 0] = oldest.split('.').map(Number);
  const runAs = (version: string) => {
    const claim = `data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '${version}' })`;
    return spawnSync(process.execPath, ['--import', claim, ...args], {
      cwd: dir,
      encoding: 'utf8',
    });
  };
  for (const version of [`${major - 2}.99.0`, `${major}.${minor - 1}.9`]) {
    expect(runAs(version)).toMatchObject({
      status: 1,
      stdout: '',
      stderr: `quorate: Node.js ${oldest} or newer is required, but this is ${process.version}\n`,
    });
  }
  for (const version of [`${oldest}.0`, `${major + 1}.0.0`]) expect(runAs(version).status).toBe(0);
});

it('exports the same API to import and require, with source lines in stack traces', () => {
  const output = runModule(`
    import { createRequire } from 'node:module';
    import { createCluster } from 'quorate/testing';
    const require = createRequire(process.cwd() + '/');
    const cluster = await createCluster();
    const { rows } = await cluster.query("SELECT 'größer' AS word, to_tsvector('english', 'nodes')::text AS stem");
    const error = await cluster.query('SELECT 1 / 0').catch((error) => error);
    const refusal = await createCluster({ nodes: 0 }).catch((error) => error);
    await cluster.close();
    console.log(JSON.stringify({
      rows,
      isSame: error instanceof require('quorate/testing').DatabaseError,
      stack: refusal.stack,
      version: require('quorate/package.json').version,
    }));`);
  const { stack, ...seen } = JSON.parse(output);
  expect(seen).toEqual({
    rows: [{ word: 'größer', stem: "'node':1" }],
    isSame: true,
    version: manifest.version,
  });
  expect(placesIn(stack)).toEqual([
    placeOf('src/testing/checks.ts', `throw new RangeError(\n    \`\${name} must be an integer`),
    placeOf('src/testing/checks.ts', "checkInteger('nodes'"),
    placeOf('src/testing/create-cluster.ts', 'checkSize(nodes)'),
    placeOf('src/testing/create-cluster.ts', 'await imageFor(options)'),
  ]);
});

it('exports the same coordination client to import and require, without pg', () => {
  const output = runModule(`
    import { createRequire } from 'node:module';
    import * as imported from 'quorate/coord';
    const required = createRequire(process.cwd() + '/')('quorate/coord');
    console.log(Object.keys(required).filter((name) => required[name] === imported[name]).sort().join());`);
  expect(output).toBe(
    'CoordError,ReleaseError,campaign,lease,observeLeader,transaction,watch,withLock\n',
  );
});

describe('the compile cache', () => {
  const folder = (): string => path.join(dir, PACKAGE, 'dist/.cache');
  /** Loads the library in a process that is then killed, as test runners do. Returns the log of the cache. */
  const start = (variables = {}): string => {
    const program = "require('quorate/testing'); process.kill(process.pid, 'SIGKILL')";
    const env = { NODE_DEBUG_NATIVE: 'COMPILE_CACHE', ...variables };
    const options = { cwd: dir, env, encoding: 'utf8' } as const;
    const { signal, stderr } = spawnSync(process.execPath, ['--eval', program], options);
    expect(signal).toBe('SIGKILL');
    return stderr;
  };
  const USED = /chunks\/session-factory.* was accepted/;

  beforeEach(() => fs.rmSync(folder(), { recursive: true, force: true }));

  it('is written at the first use, and replaced if it is damaged', () => {
    expect(start()).not.toMatch(USED);
    expect(start()).toMatch(USED);
    for (const file of fs.globSync(`${folder()}/*/*`)) fs.truncateSync(file, 100);
    expect(start()).not.toMatch(USED);
    expect(start()).toMatch(USED);
  });

  it('is not needed', () => {
    fs.writeFileSync(folder(), '');
    expect(quorate('--version')).toBe(`quorate ${manifest.version}\n`);
    expect(start()).not.toMatch(USED);
  });

  it('is off while V8 measures coverage', () => {
    start({ NODE_V8_COVERAGE: path.join(dir, 'coverage') });
    expect(fs.existsSync(folder())).toBe(false);
  });
});

it("names source files and lines in a node's internal and fatal errors", async () => {
  const cluster = await ProcessCluster.start({
    program: path.join(dir, PACKAGE, 'dist/src/bin/quorate.js'),
    flags: ['--memory', '512MiB'],
    prepare: () =>
      Promise.resolve({
        prefix: [],
        environment: { NODE_OPTIONS: `--require ${JSON.stringify(FAILING_BUILTIN)}` },
      }),
  });
  onTestFinished(() => cluster.stop());
  const textOf = (name: string): string =>
    fs.readFileSync(path.join(cluster.first.dir, name), 'utf8');
  const client = await cluster.connect(1);
  await expect(client.query(failingShift(771))).rejects.toThrow('internal error: simulated bug');
  await expect(client.query(failingShift(772))).rejects.toThrow();
  await cluster.until('the exit', () => !cluster.isRunning(1));
  const log = textOf('log')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as { msg: string; error: string });
  const logged = (event: string): string => log.find(({ msg }) => msg === event)?.error ?? '';
  for (const trace of [
    logged('sql: internal error'),
    logged('node: cannot go on'),
    textOf('output'),
  ]) {
    expect(placesIn(trace).slice(0, 2)).toEqual(shiftPlaces());
    expect(placesIn(trace).length).toBeGreaterThan(5);
    expect(trace).not.toMatch(/dist\/.*js:\d/);
  }
});

it('names source files and lines in an uncaught error of a command', () => {
  const bug = 'data:text/javascript,process.umask = () => { throw new Error("simulated bug") }';
  const args = ['--import', bug, `${PACKAGE}/dist/src/bin/quorate.js`, 'drain', '--data', 'none'];
  const { stderr } = spawnSync(process.execPath, args, { cwd: dir, encoding: 'utf8' });
  expect(placesIn(stderr)).toEqual([placeOf('src/bin/main.ts', 'process.umask(')]);
});

it('has no path of the build machine', () => {
  const built = files.filter((file) => file.startsWith('dist/'));
  expect(built.filter((file) => read(file).includes(`${ROOT}/`))).toEqual([]);
});

it.each([
  ['user.mts', 'nodenext', 'nodenext'],
  ['user.cts', 'node16', 'node16'],
  ['user.ts', 'esnext', 'bundler'],
])('has type declarations for %s', (name, module, moduleResolution) => {
  const file = path.join(dir, name);
  const text = `
    import { createCluster } from 'quorate/testing';
    import { lease, type Pool } from 'quorate/coord';
    import type { Pool as PgPool } from 'pg';
    export const right: Promise<PgPool & Pool> = createCluster();
    export const wrong = createCluster({ nodes: 'three' });
    export const alsoWrong = async (pool: Pool): Promise<string> => (await lease(pool)).id;`;
  fs.writeFileSync(file, text);
  const compiler = path.join(ROOT, 'node_modules/typescript/bin/tsc');
  const flags = [
    '--noEmit',
    '--strict',
    '--module',
    module,
    '--moduleResolution',
    moduleResolution,
  ];
  const options = { cwd: dir, encoding: 'utf8' } as const;
  const { stdout } = spawnSync(process.execPath, [compiler, ...flags, name], options);
  expect(stdout.match(/(?<=error TS\d+: ).*/g)).toEqual([
    "Type 'string' is not assignable to type 'number'.",
    "Type 'bigint' is not assignable to type 'string'.",
  ]);
});

it('`npm run bench` measures the steps of a test suite', () => {
  const flags = ['--repeat', '1', '--tables', '2', '--rows', '10'];
  const output = node(path.join(ROOT, 'src/bin/bench.ts'), 'embedded', ...flags);
  expect(output.match(/^\| [\w, ]+ \| [\d.]+ \(/gm)).toHaveLength(10);
});

it('prints its version and its help', () => {
  expect(quorate('--version')).toBe(`quorate ${manifest.version}\n`);
  expect(quorate('help')).toBe(helpOf([]));
  expect(quorate('status', '--help')).toBe(helpOf(['status']));
});
