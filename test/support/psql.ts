/**
 * Runs PostgreSQL's client programs psql and pgbench against a node. Tests call `findProgram` first, and are skipped
 * with a notice if the program is not installed.
 */
import { spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';

const RUN_MAX_MS = 90_000;
const VERSION_MIN = 15;
/** On Debian, the programs on the PATH are Perl wrappers, which take several times as long as a short run of psql. */
const PATH = `/usr/lib/postgresql/${VERSION_MIN}/bin${path.delimiter}${process.env.PATH ?? ''}`;

export interface Address {
  readonly host: string;
  readonly sqlPort: number;
}

export interface ProgramResult {
  /** Standard output and standard error, interleaved in the order in which they were written. */
  readonly output: string;
  readonly code: number | null;
}

export interface RunOptions {
  readonly input?: string;
  readonly args?: readonly string[];
  readonly cwd?: string;
}

/**
 * Returns true if the program is installed in a supported version. Otherwise prints a notice that tests are skipped.
 * In CI the tests always run, and fail without it.
 */
export function findProgram(name: 'psql' | 'pgbench'): boolean {
  // Despite its declared type, `stdout` is null if the program does not exist.
  const stdout = spawnSync(name, ['--version'], { encoding: 'utf8' }).stdout as string | null;
  const version = Number(/\(PostgreSQL\) (\d+)/.exec(stdout ?? '')?.[1] ?? 0);
  if (version >= VERSION_MIN || process.env.CI === 'true') return true;
  const what = `${name} ${VERSION_MIN} or newer`;
  process.stderr.write(`skipped: tests that need ${what}, which is not installed\n`);
  return false;
}

/** Runs a script through psql's standard input, ignoring the user's psqlrc. */
export function psql(node: Address, input: string, options: RunOptions = {}) {
  return runProgram('psql', node, {
    ...options,
    input,
    args: ['-X', '-h', node.host, '-U', 'quorate', '-d', 'quorate', ...(options.args ?? [])],
  });
}

export function pgbench(node: Address, args: readonly string[]): Promise<ProgramResult> {
  return runProgram('pgbench', node, {
    args: ['-h', node.host, '-U', 'quorate', ...args, 'quorate'],
  });
}

/**
 * Runs a client program. Standard output and standard error go to one file, so that errors keep their place in the
 * output.
 */
async function runProgram(
  name: string,
  node: Address,
  options: RunOptions,
): Promise<ProgramResult> {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-program-'));
  const file = path.join(dir, 'output');
  const output = fs.openSync(file, 'a');
  try {
    const code = await new Promise<number | null>((resolve, reject) => {
      const child = spawn(name, ['-p', String(node.sqlPort), ...(options.args ?? [])], {
        stdio: ['pipe', output, output],
        cwd: options.cwd ?? dir,
        timeout: RUN_MAX_MS,
        killSignal: 'SIGKILL',
        env: { PATH, LC_ALL: 'C', PGSSLMODE: 'disable', PGTZ: 'UTC' },
      });
      child.once('error', reject);
      child.once('exit', (exitCode) => resolve(exitCode));
      child.stdin?.on('error', () => undefined);
      child.stdin?.end(options.input ?? '');
    });
    return { output: fs.readFileSync(file, 'utf8'), code };
  } finally {
    fs.closeSync(output);
    fs.rmSync(dir, { recursive: true, force: true });
  }
}
