/**
 * Installs Node.js for Windows under Wine, and runs commands of cmd.exe in a clone of the working tree. The clone is
 * made as Git for Windows makes it, with core.autocrlf=true, and its path has a space and an accent. Everything is kept
 * in `WINDOWS_DIR`, so that a later run repeats only what has changed.
 */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { ROOT } from '../support/project-root.ts';

const DIR = path.resolve(process.env['WINDOWS_DIR'] ?? `${os.homedir()}/.cache/quorate-windows`);
const NODE = `${DIR}/node`;
export const CLONE = `${DIR}/my café`;

const windowsPathOf = (file: string): string => `Z:${file.replaceAll('/', '\\')}`;

/** npm's own variables describe the Linux installation. Those of vitest and CI would change `npm test` under Wine. */
const inherited = Object.entries(process.env).filter(
  ([name]) => !/^(npm_|NODE|VITEST|INIT_CWD|MERGE_TIERS|PROPERTY_|RECORD_COSTS)/.test(name),
);

const env: NodeJS.ProcessEnv = {
  ...Object.fromEntries(inherited),
  LANG: 'C.UTF-8',
  NO_COLOR: '1',
  WINEPREFIX: `${DIR}/prefix`,
  OPENSSL_CONF: windowsPathOf(`${DIR}/openssl.cnf`),
  WINEDEBUG: '-all',
  // Wine would offer to download .NET and a browser engine.
  WINEDLLOVERRIDES: 'mscoree,mshtml=',
  WINEPATH: [NODE, `${NODE}/Library/bin`].map(windowsPathOf).join(';'),
};

function run(program: string, ...args: string[]): string {
  return execFileSync(program, args, { env, cwd: DIR, encoding: 'utf8', stdio: 'pipe' }).trim();
}

export function install(): void {
  const missing = ['wine', 'ld', 'micromamba', 'git'].filter(
    (program) => spawnSync(program, ['--version'], { env }).status !== 0,
  );
  if (missing.length > 0)
    throw new Error(`${missing.join(', ')} not found: see "Windows" in docs/internals/testing.md`);
  fs.mkdirSync(`${DIR}/logs`, { recursive: true });
  fs.writeFileSync(`${DIR}/openssl.cnf`, '');
  if (!fs.existsSync(`${DIR}/installed`)) installNode();
  env['npm_config_registry'] = run('npm', 'config', 'get', 'registry');
  const authorities = run('npm', 'config', 'get', 'cafile');
  if (fs.existsSync(authorities)) env['npm_config_cafile'] = windowsPathOf(authorities);
  const extra = process.env['NODE_EXTRA_CA_CERTS'];
  if (extra) env['NODE_EXTRA_CA_CERTS'] = windowsPathOf(path.resolve(extra));
  updateClone();
}

function installNode(): void {
  const packages = ['-c', 'conda-forge', 'nodejs=22', 'openssl'];
  run('micromamba', 'create', '-y', '-q', '-p', NODE, '--platform', 'win-64', ...packages);
  // Wine 8 lacks this library, which rolldown imports. Its one function is forwarded to an older equivalent.
  fs.writeFileSync(`${DIR}/prng.def`, 'EXPORTS\nProcessPrng=advapi32.SystemFunction036\n');
  const library = `${NODE}/bcryptprimitives.dll`;
  run('ld', '-m', 'i386pep', '--shared', '-e', '0', '-o', library, 'prng.def');
  // Wine's background processes would keep a pipe open.
  for (const args of [
    ['wineboot', '-i'],
    ['winecfg', '-v', 'win10'],
  ])
    execFileSync('wine', args, { env, stdio: 'ignore' });
  fs.writeFileSync(`${DIR}/installed`, '');
}

/** Commits the working tree to a repository of its own, so that the clone includes uncommitted changes. */
function updateClone(): void {
  run('git', 'init', '--quiet', '--bare', 'source.git');
  const source = ['--git-dir', `${DIR}/source.git`, '--work-tree', ROOT];
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.invalid'];
  run('git', ...source, 'add', '--all');
  run('git', ...source, ...author, 'commit', '--quiet', '--allow-empty', '-m', 'working tree');
  if (!fs.existsSync(CLONE)) run('git', 'clone', '-c', 'core.autocrlf=true', 'source.git', CLONE);
  run('git', '-C', CLONE, 'fetch', '--quiet');
  run('git', '-C', CLONE, 'reset', '--quiet', '--hard', '@{upstream}');
  run('git', '-C', CLONE, 'clean', '--quiet', '--force', '-d');
}

/** Ends every process of this Wine installation. */
export function shutDown(): void {
  spawnSync('wineserver', ['--kill'], { env, stdio: 'ignore' });
}

/** Returns the command lines of the running Node.js processes of this Wine installation. */
export function nodeProcesses(): string[] {
  return fs.readdirSync('/proc').flatMap((pid) => {
    try {
      const read = (name: string): string => fs.readFileSync(`/proc/${pid}/${name}`, 'utf8');
      const isOurs = read('comm').startsWith('node') && read('environ').includes(`${DIR}/prefix\0`);
      return isOurs ? read('cmdline').replaceAll('\0', ' ') : [];
    } catch {
      // The entry is not a process, or the process has exited.
      return [];
    }
  });
}

export class WindowsCommand {
  readonly exit: Promise<number | null>;
  readonly #log: string;
  readonly #pid: number;

  /** The output goes to `logs/NAME.log`, because Node.js under Wine cannot write to a pipe of Linux. */
  constructor(name: string, line: string) {
    this.#log = `${DIR}/logs/${name}.log`;
    const script = `${DIR}/logs/${name}.cmd`;
    fs.writeFileSync(script, `@${line}\r\n`);
    fs.writeFileSync(this.#log, '');
    const log = fs.openSync(this.#log, 'a');
    const child = spawn('wine', ['cmd', '/c', windowsPathOf(script)], {
      env: { ...env, NODE_OPTIONS: `--require "Z:${ROOT}/test/windows/keep-alive.cjs"` },
      cwd: CLONE,
      stdio: ['ignore', log, log],
      detached: true,
    });
    fs.closeSync(log);
    this.#pid = child.pid ?? Number.NaN;
    this.exit = new Promise((resolve) => child.once('exit', resolve));
  }

  get output(): string {
    return fs.readFileSync(this.#log, 'utf8');
  }

  /** Wine turns SIGINT into the event that a console sends to all its processes. */
  pressCtrlC(): void {
    process.kill(-this.#pid, 'SIGINT');
  }

  /** Returns the output, or rejects with its end unless the exit code is 0. */
  async succeeded(): Promise<string> {
    const code = await this.exit;
    if (code === 0) return this.output;
    throw new Error(`exit code ${code}; ${this.#log} ends with:\n${this.output.slice(-6000)}`);
  }
}
