/**
 * Tests the output of `npm pack`. The package must contain only what users need, and must run with only its declared
 * dependencies.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import ts from 'typescript';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { helpOf } from '../../src/bin/cli/command-line.ts';
import { SourceLines } from '../../src/app/host/source-lines.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { ROOT } from '../support/project-root.ts';

interface Manifest {
  readonly version: string;
  readonly scripts: Readonly<Record<string, string>>;
  readonly dependencies: Readonly<Record<string, string>>;
  readonly optionalDependencies: Readonly<Record<string, string>>;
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
  return Array.from(trace.matchAll(/[ (]([\w/-]+\.ts:\d+)\)?$/gm), ([, place = '']) => place);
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
  for (const name of Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies })) {
    const link = path.join(dir, 'node_modules', name);
    fs.mkdirSync(path.dirname(link), { recursive: true });
    fs.symlinkSync(path.join(ROOT, 'node_modules', name), link);
  }
  fs.renameSync(path.join(dir, 'package'), path.join(dir, PACKAGE));
});

afterAll(() => fs.rmSync(dir, { recursive: true, force: true }));

it('has the compiled program, and neither tests nor sources', () => {
  const compiled =
    /^dist\/(base|src|sql|storage|cluster|bench|lib)\/.*\.c?js$|^dist\/src\/(testing|coord)\/.*\.d\.c?ts$/;
  const page = 'dist/src/app/console/page/';
  const data = /^dist\/(base|src|sql)\/(.*\/)?data\/[a-z\d-]+\.json$/;
  const others = files.filter(
    (file) =>
      !compiled.test(file) &&
      !data.test(file) &&
      !file.startsWith(page) &&
      !/^(docs|examples)\/|^bench\/results\.md$/.test(file),
  );
  expect(others.sort()).toEqual([
    'CONTRIBUTING.md',
    'LICENSE',
    'README.md',
    'bench/README.md',
    'dist/NOTICES.txt',
    'dist/source-maps.txt',
    'package.json',
    'src/bin/setup.mjs',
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
  fs.cpSync(path.join(ROOT, 'src/bin/setup.mjs'), path.join(clone, 'src/bin/setup.mjs'));
  const { version, scripts } = manifest;
  const identity = { name: 'quorate', version };
  fs.writeFileSync(path.join(clone, 'package.json'), JSON.stringify({ ...identity, scripts }));
  fs.writeFileSync(path.join(clone, 'package-lock.json'), JSON.stringify(identity));
  const { status, stderr } = spawnSync('npm', ['pack', '--offline'], {
    cwd: clone,
    encoding: 'utf8',
  });
  expect(stderr).toMatch(/installing packages[^]*cannot compile: the development packages/);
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

it('has at most 25 dependencies', () => {
  expect(Object.keys(manifest.dependencies).length).toBeLessThanOrEqual(25);
});

it('locks every package of the AWS SDK to a release for Node.js 20, which only the build needs', () => {
  const { packages } = JSON.parse(
    fs.readFileSync(path.join(ROOT, 'package-lock.json'), 'utf8'),
  ) as {
    packages: Record<string, { dev?: boolean; engines: { node: string } }>;
  };
  const sdk = Object.entries(packages).filter(([key]) => /@(aws|aws-sdk|smithy)\//.test(key));
  expect(sdk).not.toEqual([]);
  for (const [key, { dev, engines }] of sdk) {
    expect(dev, key).toBe(true);
    expect(engines.node, key).toMatch(/^>=(18|20)\.0\.0$/);
  }
});

it('has the license of each library in the bundle of the AWS SDK', () => {
  const notices = read('dist/NOTICES.txt').split('\n==== ');
  const sdk = notices.filter((each) => /^@(aws|aws-sdk|smithy)\//.test(each));
  // The first is imported by Quorate, and the second only by the SDK, on first use.
  expect(sdk.map((notice) => notice.split(' ')[0])).toEqual(
    expect.arrayContaining(['@aws-sdk/credential-provider-node', '@aws-sdk/nested-clients']),
  );
  for (const notice of sdk) expect(notice).toMatch(/Apache License|Permission/);
});

it('has the text of each license that a data file names', () => {
  const notices = read('dist/NOTICES.txt').split('\n==== ');
  const dataFiles = files.filter((file) => /^dist\/.*\.json$/.test(file));
  expect(dataFiles).not.toEqual([]);
  const missing = dataFiles.flatMap((file) => {
    const { license } = JSON.parse(read(file)) as { license: string };
    const names = license.split(/\.(?: |$)/).filter((each) => /^(?!Copyright )./.test(each));
    expect(names, file).not.toEqual([]);
    return names
      .filter((name) => name !== 'The license of Quorate')
      .filter((name) => {
        const notice = notices.find((each) => each.startsWith(`${name}\n`)) ?? '';
        const hasText = /"AS IS"|is in the public domain/.test(notice);
        return !hasText || !notice.includes(`\n${file.slice('dist/'.length)}\n`);
      })
      .map((name) => `${file}: ${name}`);
  });
  expect(missing, 'add the text to src/build/licenses and build-notices.mjs').toEqual([]);
});

it('has the database twice: as modules, and in one script', () => {
  const copies = files.filter(
    (file) =>
      /\.c?js$/.test(file) && /class QuorateSession\b|QuorateSession = class/.test(read(file)),
  );
  expect(copies.map((file) => path.extname(file)).sort()).toEqual(['.cjs', '.js']);
  expect(copies).toContain('dist/src/bin/database.cjs');
});

it('keeps the names of private methods, for stack traces and profiles', () => {
  const file = 'cluster/gateway/reservations/turn-taker';
  const names = new Set(fs.readFileSync(path.join(ROOT, `${file}.ts`), 'utf8').match(/#\w+\(/g));
  expect(names.size).toBeGreaterThan(0);
  for (const code of [read(`dist/${file}.js`), read('dist/src/bin/database.cjs')]) {
    expect([...names].filter((name) => !code.includes(name))).toEqual([]);
  }
});

it('gives only the node the native addon of msgpackr', () => {
  const scripts = ['dist/src/bin/database.cjs', 'dist/src/bin/node.cjs'].map(read);
  expect(scripts.map((text) => text.includes('msgpackr-extract'))).toEqual([false, true]);
});

it('finds the libraries that its scripts and modules load on first use', () => {
  const output = runModule(`
    import { createCluster } from 'quorate/testing';
    import { stemOf } from 'quorate/dist/sql/functions/search/stemmers.js';
    const cluster = await createCluster({ nodes: 1 });
    const languages = await cluster.query("SELECT cfgname FROM pg_ts_config WHERE cfgname NOT IN ('simple', 'yiddish')");
    for (const { cfgname } of languages.rows) stemOf(cfgname, 'nodes');
    const { rows } = await cluster.query(\`SELECT 'a' < 'B' COLLATE "de-x-icu" AS sorts, to_tsvector('greek', 'ΚΟΜΒΟΙ')::text AS stem\`);
    await cluster.close();
    console.log(languages.rows.length, rows[0].sorts, rows[0].stem);`);
  expect(output).toBe("27 true 'κομβ':1\n");
});

it('reads an AWS profile without the packages of the AWS SDK', () => {
  fs.writeFileSync(
    path.join(dir, 'keys'),
    '[default]\naws_access_key_id = ID\naws_secret_access_key = secret',
  );
  const output = runModule(`
    import { AwsCredentials } from 'quorate/dist/src/app/host/stores/aws-credentials.js';
    process.env = { AWS_EC2_METADATA_DISABLED: 'true', AWS_CONFIG_FILE: 'none', AWS_SHARED_CREDENTIALS_FILE: 'keys' };
    console.log((await new AwsCredentials(undefined, 'eu-west-1', 60_000).get()).accessKeyId);`);
  expect(output).toBe('ID\n');
});

it('loads every module using only its declared dependencies', () => {
  const programs = /bin\/(?:quorate|call-worker)\.js$|bench\/cost\/measure\.js$|console\/page\//;
  const modules = files.filter((file) => file.endsWith('.js') && !programs.test(file));
  // The list is too long for a command line.
  const list = path.join(dir, 'modules.json');
  fs.writeFileSync(list, JSON.stringify(modules));
  const script = `import fs from 'node:fs';
    for (const file of JSON.parse(fs.readFileSync(${JSON.stringify(list)}))) await import('quorate/' + file);`;
  expect(() => runModule(script)).not.toThrow();
});

it('exports the same API to import and require, with line numbers and names in stack traces', () => {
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
      deep: typeof require('quorate/dist/src/base/errors.js').QuorateError,
      withoutEnding: typeof require('quorate/dist/src/base/errors').QuorateError,
    }));`);
  expect(JSON.parse(output)).toEqual({
    rows: [{ word: 'größer', stem: "'node':1" }],
    isSame: true,
    stack: expect.stringMatching(/at createCluster \(.*database\.cjs:\d{3,}:/),
    version: manifest.version,
    deep: 'function',
    withoutEnding: 'function',
  });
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

it('starts from the bytecode that its first use or its script has cached, for any heap size', () => {
  runModule("import 'quorate/testing'");
  expect(
    fs
      .readdirSync(path.join(dir, PACKAGE, 'dist/src/bin'))
      .filter((name) => name.startsWith('database.cjs.')),
  ).toHaveLength(1);
  execFileSync('npm', ['run', '--silent', 'cache'], { cwd: path.join(dir, PACKAGE) });
  const script = `
    import { runScript } from 'quorate/dist/src/bin/cached-script.js';
    import * as errors from 'quorate/dist/src/base/errors.js';
    const shared = { 'quorate:errors': errors };
    for (const name of ['bin/database.cjs', 'bin/node.cjs']) {
      const file = ${JSON.stringify(path.join(dir, PACKAGE, 'dist/src/'))} + name;
      const script = runScript(file, shared);
      shared['./database.cjs'] = script.exports;
      console.log(script.isFromCache);
    }`;
  const flags = ['--max-old-space-size=900', '--max-semi-space-size=8', '--no-memory-reducer'];
  expect(runModule(script, ...flags)).toBe('true\ntrue\n');
});

it('replaces damaged bytecode at the next start', () => {
  const bin = path.join(dir, PACKAGE, 'dist/src/bin');
  runModule("import 'quorate/testing'");
  const name = fs.readdirSync(bin).find((each) => /^database\.cjs\..*\.cache$/.test(each));
  const cache = path.join(bin, name ?? '');
  for (const start of [
    () => runModule("import 'quorate/testing'"),
    () => execFileSync('npm', ['run', '--silent', 'cache'], { cwd: path.join(dir, PACKAGE) }),
  ]) {
    fs.truncateSync(cache, 1000);
    start();
    expect(fs.statSync(cache).size).toBeGreaterThan(1_000_000);
  }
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
  // Neither errors of sockets nor those of SQL load the maps.
  await cluster.kill(3);
  await client.query('CREATE TABLE t (n int)');
  await expect(client.query('SELECT 1 / 0')).rejects.toThrow('division by zero');
  expect(textOf('output')).not.toContain('read the source maps');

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
  expect(placesIn(stderr)).toEqual([
    placeOf('src/bin/quorate.ts', 'process.umask('),
    placeOf('src/bin/quorate.ts', 'await main()'),
  ]);
});

it('translates the traces of `quorate/testing` and of modules with `quorate stack`', () => {
  const traces = runModule(`
    import { createCluster } from 'quorate/testing';
    import { must } from 'quorate/dist/base/assert.js';
    console.log((await createCluster({ nodes: 0 }).catch((error) => error)).stack);
    try { must(undefined); } catch (error) { console.log(JSON.stringify({ error: error.stack })); }`);
  const program = `${PACKAGE}/dist/src/bin/quorate.js`;
  const output = execFileSync(process.execPath, [program, 'stack'], {
    cwd: dir,
    input: traces,
    encoding: 'utf8',
  });
  const lines = output.trim().split('\n');
  const { error } = JSON.parse(lines.pop() ?? '') as { error: string };
  expect(placesIn(traces)).toEqual([]);
  expect(placesIn(lines.join('\n'))).toEqual([
    placeOf('src/testing/checks.ts', `throw new RangeError(\n    \`\${name} must be an integer`),
    placeOf('src/testing/checks.ts', "checkInteger('nodes'"),
    placeOf('src/testing/create-cluster.ts', 'checkSize(nodes)'),
    placeOf('src/testing/create-cluster.ts', 'await imageFor(options)'),
  ]);
  expect(placesIn(error)).toEqual([placeOf('base/assert.ts', 'null) throw')]);
});

it('"quorate stack" reports damaged source maps', () => {
  const file = path.join(dir, PACKAGE, 'dist/source-maps.txt');
  const maps = fs.readFileSync(file, 'utf8');
  onTestFinished(() => fs.writeFileSync(file, maps));
  fs.writeFileSync(file, maps.replaceAll('"mappings":', ''));
  const program = `${PACKAGE}/dist/src/bin/quorate.js`;
  const input = `    at f (${PACKAGE}/dist/src/bin/database.cjs:9:1)`;
  const options = { cwd: dir, input, encoding: 'utf8' } as const;
  const { status, stderr } = spawnSync(process.execPath, [program, 'stack'], options);
  expect(stderr).toMatch(
    /^quorate: the source maps in .* are damaged: install the package again\n$/,
  );
  expect(status).toBe(1);
});

it.each([
  'src/bin/database.cjs',
  'src/bin/node.cjs',
  'cluster/raft/raft-node.js',
  'cluster/gateway/cluster-txn.js',
])('maps the calls and throws of %s to their source lines', (file) => {
  const maps = new SourceLines(path.join(dir, PACKAGE, 'dist/source-maps.txt'));
  const sources = new Map<string, string[]>();
  const wrong: string[] = [];
  const sites = read(`dist/${file}`)
    .split('\n')
    .flatMap((line, i) => {
      const matches = [...line.matchAll(/(?<=\.)#\w+(?=\()|\bthrow(?= new )/g)];
      // The build has moved the columns after a private name, so a second match in a line is the harder case.
      const sample = matches.length > 1 || i % 10 === 0 ? matches : [];
      return sample.map((match) => ({
        text: match[0],
        frame: `at /dist/${file}:${i + 1}:${match.index + 1}`,
      }));
    });
  for (const { text, frame } of sites) {
    const [, source = '', line] = /^at (.*):(\d+)$/.exec(maps.translate(frame)) ?? [];
    if (!sources.has(source))
      sources.set(source, fs.readFileSync(path.join(ROOT, source), 'utf8').split('\n'));
    if (sources.get(source)?.[Number(line) - 1]?.includes(text) !== true)
      wrong.push(`${text} ${frame}: ${source}:${line}`);
  }
  expect(sites.length).toBeGreaterThan(10);
  expect(wrong).toEqual([]);
});

it('has neither source text nor paths of the build machine in its source maps', () => {
  expect(read('dist/source-maps.txt').match(/sourcesContent|[[,]"(\/|\.\.|\w:).{20}/g)).toBeNull();
});

it.each([
  ['user.mts', ts.ModuleKind.NodeNext, ts.ModuleResolutionKind.NodeNext],
  ['user.cts', ts.ModuleKind.Node16, ts.ModuleResolutionKind.Node16],
  ['user.ts', ts.ModuleKind.ESNext, ts.ModuleResolutionKind.Bundler],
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
  const lib = ['lib.es2022.d.ts'];
  const options = { module, moduleResolution, target: ts.ScriptTarget.ES2022, lib, types: [] };
  const program = ts.createProgram([file], { ...options, strict: true });
  // Checking the declarations of Node.js and of other packages would take many seconds.
  const own = program
    .getSourceFiles()
    .filter(({ fileName }) => fileName.startsWith(fs.realpathSync(dir)));
  const errors = own.flatMap((each) => program.getSemanticDiagnostics(each));
  expect(errors.map(({ messageText }) => messageText)).toEqual([
    "Type 'string' is not assignable to type 'number'.",
    "Type 'bigint' is not assignable to type 'string'.",
  ]);
});

it('measures the steps of a test suite', () => {
  const output = quorate('bench', 'embedded', '--repeat', '1', '--tables', '2', '--rows', '10');
  expect(output.match(/^\| [\w, ]+ \| [\d.]+ \(/gm)).toHaveLength(10);
});

it('prints its version and its help', () => {
  expect(quorate('--version')).toBe(`quorate ${manifest.version}\n`);
  expect(quorate('help')).toBe(helpOf([]));
  expect(quorate('status', '--help')).toBe(helpOf(['status']));
});
