/**
 * What the drivers of the applications share: starting programs, calling HTTP APIs, and counting failed operations.
 * Nothing here repeats a request, so every error that an application gives its users is counted.
 */
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as pause } from 'node:timers/promises';
import { ProcessGuard } from '../../support/process-cluster-guard.ts';
import type { Requirements } from '../run/packages.ts';
import type { Address, WireError } from './proxy.ts';
import { Proxy } from './proxy.ts';

export const CLIENT_COUNT = 8;
const FAILED_SHARE_MAX = { usual: 0.01, strict: 0.005 };
/** Transaction rollbacks, system errors and internal errors. An application never causes these on purpose. */
const FAILURE_CLASSES = /^(40|58|XX)/u;
const START_MAX_MS = 900_000;
const BACKGROUND_MAX_MS = 300_000;
const POLL_MS = 500;
const LOG_LINES_SHOWN = 30;
const REASON_LENGTH_MAX = 300;
const STATEMENT_LENGTH_MAX = 80;

export interface Application extends Requirements {
  /** Programs that come from another source than the application. */
  readonly alsoNeeds?: Requirements;
  /**
   * A strict test connects as an ordinary role and allows fewer failures. It also counts each aborted transaction as a
   * failure, even if the application hides or retries it.
   */
  readonly isStrict?: boolean;
  /** The `concurrency_mode` of its database, if it is not the default. */
  readonly mode?: string | undefined;
  /** Migrates the schema, starts the application, runs its operations and checks its data. */
  readonly drive: (harness: Harness) => Promise<void>;
}

export interface Program {
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Defaults to the harness's temporary directory. */
  readonly cwd?: string;
}

export interface Runs {
  /** How often `measure` runs each operation whose title contains `only`. The others run once per client. */
  readonly count: number;
  readonly only: string;
}

export class Harness {
  /** The URL of an empty database, once `connect` has resolved. */
  url = '';
  readonly #runs: Runs;
  readonly #isStrict: boolean;
  #proxy: Proxy | undefined;
  /** A temporary directory, which also holds the output of the programs. */
  readonly dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-application-'));
  readonly #log = path.join(this.dir, 'output');
  readonly #guard = new ProcessGuard();
  readonly #running = new Map<number, Promise<unknown>>();
  isPassed = true;

  constructor(runs: Runs, isStrict = false) {
    this.#runs = runs;
    this.#isStrict = isStrict;
  }

  /** Starts a proxy for the nodes, and sets `url`. The user and the database are those of `databaseUrl`. */
  async connect(databaseUrl: string, nodes: readonly Address[]): Promise<void> {
    this.#proxy = new Proxy(nodes, path.join(this.dir, 'statements'));
    const url = new URL(databaseUrl);
    url.host = await this.#proxy.listen();
    this.url = url.href;
  }

  /** Runs a program to its end, and prints how long it took. */
  async run(title: string, program: Program): Promise<void> {
    const start = performance.now();
    if ((await this.#spawn(program)) !== 0) throw new Error(`${title} failed\n${this.#logTail()}`);
    console.log(`  ${title}: ${secondsSince(start)} s`);
    printSqlErrors(this.#takeSqlErrors());
  }

  /** Starts a program that runs until `stop`. Returns a function that tells whether it is still running. */
  start(program: Program): () => boolean {
    let isRunning = true;
    void this.#spawn(program).then(() => (isRunning = false));
    return () => isRunning;
  }

  /** Starts a server, and resolves when it answers a request for `readyUrl`. */
  async serve(program: Program, readyUrl: string): Promise<void> {
    const ended = this.#spawn(program).then(() => 'ended');
    const deadline = performance.now() + START_MAX_MS;
    while ((await fetch(readyUrl).catch(() => undefined)) === undefined) {
      if ((await Promise.race([ended, pause(POLL_MS)])) === 'ended' || performance.now() > deadline)
        throw new Error(`the server did not start\n${this.#logTail()}`);
    }
  }

  /**
   * Runs `operation` repeatedly from concurrent clients without pauses, and prints the failures by reason. Returns
   * the results of the runs that succeeded.
   */
  async measure<T>(
    title: string,
    operation: (index: number, client: number) => Promise<T>,
    clientCount = CLIENT_COUNT,
  ): Promise<T[]> {
    const results: T[] = [];
    const reasons = new Map<string, number>();
    const start = performance.now();
    const count = title.includes(this.#runs.only) ? this.#runs.count : CLIENT_COUNT;
    let next = 0;
    printSqlErrors(this.#takeSqlErrors());
    const runClient = async (client: number): Promise<void> => {
      while (next < count) {
        try {
          results.push(await operation(next++, client));
        } catch (error) {
          const reason = reasonOf(error);
          reasons.set(reason, (reasons.get(reason) ?? 0) + 1);
        }
      }
    };
    await Promise.all(Array.from({ length: clientCount }, (_, client) => runClient(client)));
    const errors = this.#takeSqlErrors();
    const aborts = errors.filter(({ sqlState }) => FAILURE_CLASSES.test(sqlState));
    const failed = Math.max(count - results.length, this.#isStrict ? aborts.length : 0);
    console.log(`  ${title}: ${failed} of ${count} failed, ${secondsSince(start)} s`);
    for (const [reason, times] of reasons) console.log(`    ${times} times: ${reason}`);
    printSqlErrors(errors);
    if (failed > count * FAILED_SHARE_MAX[this.#isStrict ? 'strict' : 'usual'])
      this.isPassed = false;
    return results;
  }

  /** Waits for background work of the application, such as a scheduler. */
  async waitUntil(what: string, isDone: () => Promise<boolean>): Promise<void> {
    const deadline = performance.now() + BACKGROUND_MAX_MS;
    while (!(await isDone())) {
      if (performance.now() > deadline) throw new Error(`timed out waiting until ${what}`);
      await pause(POLL_MS);
    }
  }

  /** Reports an invariant of the application's data. */
  check(invariant: string, actual: unknown, expected: unknown): void {
    const [found, wanted] = [actual, expected].map((value) => JSON.stringify(value));
    const verdict = found === wanted ? 'yes' : `NO, found ${found} instead of ${wanted}`;
    console.log(`  ${invariant}: ${verdict}`);
    if (found !== wanted) this.isPassed = false;
  }

  /** Ends the programs. The directory is kept after a failure, because their output explains it. */
  async stop(): Promise<void> {
    for (const pid of this.#running.keys()) killGroup(pid);
    await Promise.all(this.#running.values());
    await this.#proxy?.close();
    printSqlErrors(this.#takeSqlErrors());
    this.#guard.release();
    if (this.isPassed) fs.rmSync(this.dir, { recursive: true, force: true });
    else console.log(`  the application's output and statements are in ${this.dir}`);
  }

  /** Returns the errors that the database has sent since the last call. */
  #takeSqlErrors(): WireError[] {
    return this.#proxy?.errors.splice(0) ?? [];
  }

  /** Resolves with the exit code, or with null if the program was killed or could not start. */
  #spawn({
    command: [program = '', ...args],
    env,
    cwd = this.dir,
  }: Program): Promise<number | null> {
    const output = fs.openSync(this.#log, 'a');
    const child = spawn(program, args, {
      cwd,
      // The user's environment could point the application at another database or service.
      env: { PATH: process.env.PATH, LANG: 'C.UTF-8', HOME: this.dir, DO_NOT_TRACK: '1', ...env },
      stdio: ['ignore', output, output],
      // Each program gets its own process group, so that its workers end with it.
      detached: true,
    });
    fs.closeSync(output);
    const exit = new Promise<number | null>((resolve) => {
      child.once('exit', resolve);
      child.once('error', (error) => {
        fs.appendFileSync(this.#log, `${error.message}\n`);
        resolve(null);
      });
    });
    const { pid } = child;
    if (pid === undefined) return exit;
    this.#guard.watch(-pid);
    this.#running.set(pid, exit);
    child.once('exit', () => {
      killGroup(pid);
      this.#guard.forget(-pid);
      this.#running.delete(pid);
    });
    return exit;
  }

  #logTail(): string {
    return fs.readFileSync(this.#log, 'utf8').split('\n').slice(-LOG_LINES_SHOWN).join('\n');
  }
}

function killGroup(pid: number): void {
  try {
    process.kill(-pid, 'SIGKILL');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

function printSqlErrors(errors: readonly WireError[]): void {
  const counts = new Map<string, number>();
  for (const { sqlState, message, statement } of errors) {
    const text = `${sqlState} ${reasonOf(message)}, in: ${reasonOf(statement).slice(0, STATEMENT_LENGTH_MAX)}`;
    counts.set(text, (counts.get(text) ?? 0) + 1);
  }
  for (const [text, times] of counts) console.log(`    ${times} times on the wire: ${text}`);
}

/** Sends a JSON request and returns the parsed response. Throws unless the status is 2xx. */
export type Api = <T = { id: number }>(method: string, place: string, body?: unknown) => Promise<T>;

export function jsonApi(base: string, headers: Readonly<Record<string, string>> = {}): Api {
  return async (method, place, body) => {
    const response = await fetch(`${base}/${place}`, {
      method,
      // A server may close an idle connection just as it is reused, which would count as a failure.
      headers: { 'content-type': 'application/json', connection: 'close', ...headers },
      body: body === undefined ? null : JSON.stringify(body),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${place}: HTTP ${response.status} ${text}`);
    return text === '' ? undefined : JSON.parse(text);
  };
}

/** Masks ids, so that failures with the same cause are counted together. */
export function reasonOf(error: unknown): string {
  return String(error instanceof Error ? error.message : error)
    .replaceAll(/[\da-f-]{36}|(?<!HTTP )\b\d+\b/gu, 'N')
    .replaceAll(/\s+/gu, ' ')
    .slice(0, REASON_LENGTH_MAX);
}

function secondsSince(start: number): number {
  return Math.round((performance.now() - start) / 1000);
}
