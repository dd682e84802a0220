// Makes a fresh clone runnable: installs the locked packages and compiles, each only if its inputs have changed. It is
// plain JavaScript because it runs before the compiler is installed. `npm start`, `npm test`, `npm pack` and other
// scripts run it first.
//
// npm also runs it with `--compile` after installing a clone's dependencies. The hook for that is `preprepare`, because
// npm warns every user of a package that has a `prepare` script. `--cache` only writes the bytecode caches, for an
// installation in which the program itself cannot write.
import { execSync, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { fileURLToPath, pathToFileURL } from 'node:url';

const WARM_UP_MAX_MS = 120_000;
const NO_COMPILER = 'the development packages are not installed (npm install --include=dev)';

const root = fileURLToPath(new URL('../..', import.meta.url));
if (process.argv[2] === '--cache') {
  makeCaches();
  process.exit(0);
}

const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
if (major < 20 || (major === 20 && minor < 19)) {
  fail(`Quorate needs Node 20.19 or newer; this is ${process.version}.`);
}

const modules = path.join(root, 'node_modules');
const installed = path.join(modules, '.package-lock.json');
const isInstalling = process.argv[2] === '--compile';
if (!isInstalling && newest([path.join(root, 'package-lock.json')]) > newest([installed])) {
  print('installing packages ...');
  run('npm install --no-save --no-audit --no-fund --loglevel=error');
}

const hasCompiler = existsSync(path.join(modules, 'rolldown'));
if (isInstalling && !hasCompiler) {
  print(`skipped compiling: ${NO_COMPILER}`);
  process.exit(0);
}

const stamp = path.join(root, 'dist', '.built');
const parts = [
  'base',
  'src',
  'sql',
  'storage',
  'cluster',
  'bench',
  'test/chaos',
  'test/ci',
  'test/clients/applications',
  'test/clients/run',
  'test/data-files',
  'test/fuzz',
  'test/heap',
  'test/hosts',
  'test/progress',
  'test/releases',
  'test/screens',
  'test/soak',
  'test/sql-checker',
  'test/support',
];
const sources = parts.map((dir) => path.join(root, dir));
const configs = ['tsconfig.json', 'tsconfig.build.json', 'package.json', 'package-lock.json'];
if (newest([...sources, ...configs.map((file) => path.join(root, file))]) > newest([stamp])) {
  if (!hasCompiler) fail(`cannot compile: ${NO_COMPILER}`);
  print('compiling ...');
  const { buildAll } = await import('../build/build.mjs');
  await buildAll(root).catch((error) => fail(error.message));
  writeFileSync(stamp, '');
}
makeCaches();

/** Builds the bytecode caches. They only speed up startup, so a failure here is not fatal. */
function makeCaches() {
  const file = path.join(root, 'dist', 'src', 'bin', 'warm-up.js');
  if (!existsSync(file)) return;
  const program = `await (await import(${JSON.stringify(pathToFileURL(file))})).makeCaches();`;
  const { status } = spawnSync(process.execPath, ['--input-type=module', '--eval', program], {
    stdio: ['ignore', 2, 2],
    timeout: WARM_UP_MAX_MS,
  });
  if (status !== 0) print('could not write the bytecode cache: startup will be slower');
}

/** Returns the latest modification time under the paths, in milliseconds, or 0 if none of them exists. */
function newest(paths) {
  let latest = 0;
  for (const each of paths) {
    if (!existsSync(each)) continue;
    const stat = statSync(each);
    latest = Math.max(latest, stat.mtimeMs);
    if (stat.isDirectory()) {
      latest = Math.max(latest, newest(readdirSync(each).map((name) => path.join(each, name))));
    }
  }
  return latest;
}

/** Uses a shell, because on Windows npm is a batch file. */
function run(command) {
  try {
    execSync(command, { cwd: root, stdio: ['ignore', 2, 2] });
  } catch (error) {
    fail(`"${command}" failed (${error.code ?? error.signal ?? `exit code ${error.status}`}).`);
  }
}

function print(text) {
  process.stderr.write(`quorate: ${text}\n`);
}

function fail(text) {
  print(text);
  process.exit(1);
}
