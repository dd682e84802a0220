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

export const CLIENT_COUNT = 8;
const FAILED_SHARE_MAX = 0.01;
const START_MAX_MS = 900_000;
const POLL_MS = 500;
const LOG_LINES_SHOWN = 30;
const REASON_LENGTH_MAX = 300;

export interface Application extends Requirements {
  /** Programs that come from another source than the application. */
  readonly alsoNeeds?: Requirements;
  /** Migrates the schema, starts the application, runs its operations and checks its data. */
  readonly drive: (harness: Harness) => Promise<void>;
}

interface Program {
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
  /** The URL of an empty database. */
  readonly url: string;
  readonly #runs: Runs;
  /** A temporary directory, which also holds the output of the programs. */
  readonly dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-application-'));
  readonly #log = path.join(this.dir, 'output');
  readonly #guard = new ProcessGuard();
  readonly #running = new Map<number, Promise<unknown>>();
  isPassed = true;

  constructor(url: string, runs: Runs) {
    this.url = url;
    this.#runs = runs;
  }

  /** Runs a program to its end, and prints how long it took. */
  async run(title: string, program: Program): Promise<void> {
    const start = performance.now();
    if ((await this.#spawn(program)) !== 0) throw new Error(`${title} failed\n${this.#logTail()}`);
    console.log(`  ${title}: ${secondsSince(start)} s`);
  }

  /** Starts a program that runs until `stop`. */
  start(program: Program): void {
    void this.#spawn(program);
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
  ): Promise<T[]> {
    const results: T[] = [];
    const reasons = new Map<string, number>();
    const start = performance.now();
    const count = title.includes(this.#runs.only) ? this.#runs.count : CLIENT_COUNT;
    let next = 0;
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
    await Promise.all(Array.from({ length: CLIENT_COUNT }, (_, client) => runClient(client)));
    const failed = count - results.length;
    console.log(`  ${title}: ${failed} of ${count} failed, ${secondsSince(start)} s`);
    for (const [reason, times] of reasons) console.log(`    ${times} times: ${reason}`);
    if (failed > count * FAILED_SHARE_MAX) this.isPassed = false;
    return results;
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
    for (const pid of this.#running.keys()) process.kill(pid, 'SIGKILL');
    await Promise.all(this.#running.values());
    this.#guard.release();
    if (this.isPassed) fs.rmSync(this.dir, { recursive: true, force: true });
    else console.log(`  the application's output is in ${this.#log}`);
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
    this.#guard.watch(pid);
    this.#running.set(pid, exit);
    child.once('exit', () => {
      this.#guard.forget(pid);
      this.#running.delete(pid);
    });
    return exit;
  }

  #logTail(): string {
    return fs.readFileSync(this.#log, 'utf8').split('\n').slice(-LOG_LINES_SHOWN).join('\n');
  }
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
