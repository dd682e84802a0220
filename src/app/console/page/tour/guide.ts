/**
 * The API that tour steps use to narrate, run SQL, inject faults, and wait until a cluster snapshot confirms what they
 * are about to claim. Every wait is aborted when the step is stopped.
 */
import type { Fault, QueryDone } from '../../api.ts';
import type { ClusterSnapshot } from '../../cluster-snapshot.ts';
import type { SnapshotFeed } from '../live/snapshot-feed.ts';
import { post } from '../net/requests.ts';
import type { Login } from '../net/sql-session.ts';
import { SqlSession } from '../net/sql-session.ts';

/**
 * The timeout for a wait, at least half a minute. It is counted in snapshots, so that time while the page is hidden
 * does not count.
 */
const SNAPSHOTS_MAX = 400;

export interface Line {
  readonly kind: 'narration' | 'sql' | 'waiting' | 'seen' | 'failed';
  readonly text: string;
  /** For a SQL line: the node that ran the statement, and the result. */
  readonly aside?: string;
}

export interface GuidePorts {
  readonly feed: SnapshotFeed;
  readonly login: Login;
  readonly signal: AbortSignal;
  readonly onLines: (lines: readonly Line[]) => void;
  /** Receives the statements that would undo the step, whenever they change. */
  readonly onCleanUps: (statements: readonly string[]) => void;
  readonly onChoose: (ranges: readonly number[]) => void;
  /** Resolves when the user chooses to continue. */
  readonly whenContinued: () => Promise<void>;
}

export class Guide {
  readonly #ports: GuidePorts;
  readonly #sessions = new Map<number, SqlSession>();
  readonly #stopped: Promise<never>;
  readonly #cleanUps: string[] = [];
  #lines: readonly Line[] = [];
  #shown: readonly number[] = [];

  constructor(ports: GuidePorts) {
    this.#ports = ports;
    this.#stopped = new Promise((_, reject) => {
      ports.signal.addEventListener('abort', () => reject(new Error('Stopped.')));
    });
    this.#stopped.catch(() => undefined);
  }

  narrate(text: string, kind: Line['kind'] = 'narration'): void {
    this.#write({ kind, text });
  }

  show(ranges: readonly number[]): void {
    this.#shown = ranges;
    this.#ports.onChoose(ranges);
  }

  /** Pauses the step until the user chooses to continue. */
  async waitForUser(): Promise<void> {
    await this.#unlessStopped(this.#ports.whenContinued());
    this.show(this.#shown);
  }

  /**
   * Injects a fault. The request is not abandoned when the step is stopped, so that the following reset cannot overtake
   * it.
   */
  async injectFault(fault: Fault): Promise<void> {
    this.#ports.signal.throwIfAborted();
    await post('/console/api/fault', fault);
  }

  /**
   * Waits until `find` returns a result for a cluster snapshot, and returns that result. A line shows what is being
   * waited for.
   */
  async until<Found>(
    what: string,
    find: (snapshot: ClusterSnapshot) => Found | undefined | false,
  ): Promise<Found> {
    const rewrite = this.#write({ kind: 'waiting', text: `Waiting for ${what}…` });
    try {
      for (let i = 0; i < SNAPSHOTS_MAX; i++) {
        const snapshot = await this.#unlessStopped(this.#ports.feed.next());
        // The user may have selected other ranges in the meantime.
        const isShown = (range: number): boolean => snapshot.details.some(({ id }) => id === range);
        if (!this.#shown.every(isShown)) this.show(this.#shown);
        const found = find(snapshot);
        if (found !== undefined && found !== false) return found;
      }
      throw new Error(`Timed out waiting for ${what}.`);
    } finally {
      rewrite();
    }
  }

  /** Runs SQL and shows it to the user. A SQL error is returned instead of thrown. */
  async attempt(node: number, sql: string): Promise<QueryDone> {
    const line = { kind: 'sql', text: sql, aside: `node ${node} …` } as const;
    const rewrite = this.#write(line);
    const answer = await this.#query(node, sql);
    rewrite({ ...line, aside: `node ${node} → ${outcomeOf(answer)}` });
    return answer;
  }

  /** Runs SQL and shows it to the user. A SQL error fails the step. */
  async run(node: number, sql: string): Promise<Rows> {
    return rowsOf(await this.attempt(node, sql));
  }

  /** Runs SQL without showing it to the user. A SQL error fails the step. */
  async prepare(node: number, sql: string): Promise<Rows> {
    return rowsOf(await this.#query(node, sql));
  }

  /** Registers a statement that runs however the step ends. The statements run in reverse order. */
  cleanUpWith(sql: string): void {
    this.#cleanUps.unshift(sql);
    this.#ports.onCleanUps(this.#cleanUps);
  }

  /** Runs the registered statements in a new session, because those of a stopped step may still be busy. */
  async cleanUp(): Promise<void> {
    if (this.#cleanUps.length === 0) return;
    const session = await SqlSession.open(this.#ports.login);
    try {
      for (const sql of this.#cleanUps) rowsOf(await session.query(sql));
      this.#ports.onCleanUps([]);
    } finally {
      session.close();
    }
  }

  /** Closes all sessions, which cancels their statements and rolls back their transactions. */
  closeSessions(): void {
    for (const session of this.#sessions.values()) session.close();
    this.#sessions.clear();
  }

  async #query(node: number, sql: string): Promise<QueryDone> {
    this.#ports.signal.throwIfAborted();
    const session =
      this.#sessions.get(node) ?? (await SqlSession.open({ ...this.#ports.login, node }));
    this.#sessions.set(node, session);
    return this.#unlessStopped(session.query(sql));
  }

  #unlessStopped<Value>(promise: Promise<Value>): Promise<Value> {
    return Promise.race([this.#stopped, promise]);
  }

  /** Appends a line, and returns a function that replaces or removes it. */
  #write(line: Line): (instead?: Line) => void {
    const set = (lines: readonly Line[]): void => {
      this.#lines = lines;
      this.#ports.onLines(lines);
    };
    set([...this.#lines, line]);
    return (instead) =>
      set(this.#lines.flatMap((each) => (each === line ? (instead ?? []) : each)));
  }
}

/** The rows of a query's last statement, keyed by column name. */
export type Rows = readonly Readonly<Record<string, string | null | undefined>>[];

function rowsOf({ results, error }: QueryDone): Rows {
  if (error !== undefined)
    throw new Error(`A statement failed with error ${error.code}: ${error.message}`);
  const { columns = [], rows = [] } = results.at(-1) ?? {};
  return rows.map((row) => Object.fromEntries(columns.map(({ name }, i) => [name, row[i]])));
}

function outcomeOf({ results, error }: QueryDone): string {
  if (error !== undefined) return `error ${error.code}`;
  const { tag = '', rows = [] } = results.at(-1) ?? {};
  return rows.length > 0 ? rows.map((row) => row.join(' ')).join(', ') : tag;
}
