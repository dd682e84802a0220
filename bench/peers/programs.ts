/**
 * Finds and runs third-party programs, which are optional. Servers run as children of this process and are killed when
 * it exits.
 */
import type { ChildProcess, ExecFileOptions, SpawnOptions } from 'node:child_process';
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../../base/errors.ts';

const OUTPUT_BYTES_MAX = 64 << 20;
const START_MAX_MS = 60_000;
const START_POLL_MS = 50;
const STOP_MAX_MS = 15_000;

/** Returns the path of an executable, searching `directories` first and then PATH. */
export function findProgram(name: string, directories: readonly string[] = []): string | undefined {
  const searched = [...directories, ...(process.env['PATH'] ?? '').split(path.delimiter)];
  const files = searched.filter(Boolean).map((directory) => path.join(directory, name));
  return files.find(isExecutable);
}

export function whyNotInstalled(program: string): string | undefined {
  return findProgram(program) === undefined ? `${program} is not installed` : undefined;
}

/** Returns the version number that a program prints, or undefined if the program cannot run. */
export function versionOf(program: string): string | undefined {
  return /\d+(\.\d+)*/.exec(String(spawnSync(program, ['--version']).stdout))?.[0];
}

function isExecutable(file: string): boolean {
  try {
    fs.accessSync(file, fs.constants.X_OK);
    return fs.statSync(file).isFile();
  } catch {
    return false;
  }
}

/**
 * Runs a program to completion and returns its stdout, followed by its stderr. Unless it exits with one of `exitCodes`,
 * rejects with the end of that output.
 */
export function runProgram(
  file: string,
  args: readonly string[],
  options: ExecFileOptions = {},
  exitCodes: readonly unknown[] = [0],
): Promise<string> {
  return new Promise((resolve, reject) => {
    const how = { ...options, encoding: 'utf8', maxBuffer: OUTPUT_BYTES_MAX } as const;
    const child = execFile(file, args, how, (error, stdout, stderr) => {
      const output = stdout + stderr;
      if (exitCodes.includes(error === null ? 0 : error.code)) resolve(output);
      else reject(failure(file, output.trim().slice(-2000) || (error?.message ?? '')));
    });
    child.once('close', killOnExit(child)).stdin?.end();
  });
}

function failure(file: string, why: string): QuorateError<'bench'> {
  return new QuorateError('bench', `${path.basename(file)} failed: ${why}`);
}

/** Arranges for the child to be killed when this process exits. Returns a function that cancels this. */
function killOnExit(child: ChildProcess): () => void {
  const onExit = (): void => void child.kill('SIGKILL');
  // Prepend the listener, so that children are killed before their directories are removed.
  process.prependOnceListener('exit', onExit);
  return () => void process.off('exit', onExit);
}

/** Sends the signal unless the child has ended, and waits for its exit. */
async function endProcess(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.pid !== undefined && child.kill(signal)) await once(child, 'exit');
}

/** Creates a temporary directory. It is removed by `remove`, or when this process exits. */
export function temporaryDirectory(prefix: string): { dir: string; remove: () => void } {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), prefix));
  const onExit = (): void => fs.rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  process.once('exit', onExit);
  const remove = (): void => {
    process.off('exit', onExit);
    onExit();
  };
  return { dir, remove };
}

export class Server {
  readonly #child: ChildProcess;
  readonly #log: string;
  readonly #stopSignal: NodeJS.Signals;

  /** Starts the server with its output in the file `log`. `stopSignal` is the signal that requests a clean shutdown. */
  constructor(
    file: string,
    args: readonly string[],
    options: SpawnOptions & { readonly log: string; readonly stopSignal?: NodeJS.Signals },
  ) {
    const { log, stopSignal = 'SIGTERM', ...spawnOptions } = options;
    const fd = fs.openSync(log, 'a');
    this.#child = spawn(file, args, { ...spawnOptions, stdio: ['ignore', fd, fd] });
    fs.closeSync(fd);
    this.#log = log;
    this.#stopSignal = stopSignal;
    this.#child.once('error', () => undefined);
    this.#child.once('exit', killOnExit(this.#child));
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** Polls until `isReady` resolves. If the server exits or takes too long, rejects with the end of its log. */
  async whenReady(isReady: () => Promise<unknown>): Promise<void> {
    const deadline = performance.now() + START_MAX_MS;
    for (;;) {
      try {
        await isReady();
        return;
      } catch (cause) {
        const hasEnded = this.#child.pid === undefined || this.#child.exitCode !== null;
        if (hasEnded || performance.now() > deadline) {
          const output = fs.readFileSync(this.#log, 'utf8').trim().slice(-2000);
          throw failure(this.#child.spawnfile, output === '' ? String(cause) : output);
        }
      }
      await sleep(START_POLL_MS);
    }
  }

  async stop(): Promise<void> {
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), STOP_MAX_MS);
    await endProcess(this.#child, this.#stopSignal).finally(() => clearTimeout(timer));
  }
}

/**
 * Lets `start` run servers in a new temporary directory, and add them to the list. Returns its result, with a function
 * that stops the servers and removes the directory. That also happens if `start` fails.
 */
export async function startServers<T>(
  name: string,
  start: (dir: string, servers: Server[]) => Promise<T>,
): Promise<T & { stop(): Promise<void> }> {
  const { dir, remove } = temporaryDirectory(`quorate-bench-${name}-`);
  const servers: Server[] = [];
  const stop = () => Promise.all(servers.map((server) => server.stop())).then(remove);
  try {
    return { ...(await start(dir, servers)), stop };
  } catch (error) {
    await stop();
    throw error;
  }
}
