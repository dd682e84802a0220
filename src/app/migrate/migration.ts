/** What every step of a migration works with. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ProgressLine } from '../terminal/progress-line.ts';
import type { Server, ServerName } from './server.ts';
import { MigrationError } from './server.ts';

export interface Migration {
  readonly postgres: Server;
  readonly quorate: Server;
  /** Aborted by Ctrl-C. */
  readonly signal: AbortSignal;
  readonly progress: ProgressLine;
  /** Prints lines of the result. Control characters are escaped. */
  print(text: string): void;
  /** Returns the connection string with which the other server reaches this one. It may contain a password. */
  connectionStringOf(server: ServerName): string;
  /** Returns the environment in which a libpq program connects to PostgreSQL. */
  postgresEnvironment(): NodeJS.ProcessEnv;
}

const POLL_MIN_MS = 10;
const POLL_MAX_MS = 500;

/** Polls `isDone`. The interval is a tenth of the time waited, so that short waits end promptly. */
export async function waitUntil(
  signal: AbortSignal,
  isDone: (waitedMs: number) => Promise<boolean>,
): Promise<void> {
  const startMs = performance.now();
  for (;;) {
    signal.throwIfAborted();
    const waitedMs = performance.now() - startMs;
    if (await isDone(waitedMs)) return;
    await sleep(Math.min(POLL_MAX_MS, POLL_MIN_MS + waitedMs / 10));
  }
}

export interface TimeLimit {
  readonly ms: number;
  /** Returns the message for the moment at which the limit is reached. */
  readonly describe: () => string;
  /** Ends the work early. */
  readonly signal?: AbortSignal;
}

/** Fails at the time limit even if a server does not answer. After any failure, both servers accept new queries. */
export async function withTimeLimit<T>(
  { postgres, quorate }: Migration,
  limit: TimeLimit,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const timeout = new AbortController();
  const signal = AbortSignal.any([timeout.signal, limit.signal ?? []].flat());
  signal.throwIfAborted();
  const timer = setTimeout(() => timeout.abort(new MigrationError(limit.describe())), limit.ms);
  const interrupt = (): void => {
    for (const server of [postgres, quorate]) server.interrupt();
  };
  signal.addEventListener('abort', interrupt);
  try {
    return await work(signal);
  } catch (error) {
    // The other server may be running a concurrent query.
    interrupt();
    throw signal.aborted ? signal.reason : error;
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', interrupt);
  }
}

const ANSWER_MAX_MS = 30_000;

/** The time limit for the steps of a cut-over that `--timeout` and Ctrl-C must not interrupt. */
export function answerFrom(server: string, ms = ANSWER_MAX_MS): TimeLimit {
  return { ms, describe: () => `${server} has not answered for ${ms / 1000} seconds.` };
}

/** Formats a count with its noun, such as `1 table` or `1,200 rows`. */
export function counted(count: number, noun: string): string {
  return `${count.toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'}`;
}

const LISTED_MAX = 20;

/** Joins names with commas, and shortens a long list. */
export function listed(names: readonly string[]): string {
  const more = names.length > LISTED_MAX ? ` and ${names.length - LISTED_MAX} more` : '';
  return names.slice(0, LISTED_MAX).join(', ') + more;
}
