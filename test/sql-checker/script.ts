/** The script of one round: what each session sends, and when. A script is plain data, which the shrinker edits. */
import type { EXCEPTION } from './exceptions.ts';

/** What a statement can change. Each value includes those before it, except that `session` changes no schema. */
export type Effect = 'none' | 'data' | 'session' | 'schema';

export interface Statement {
  /**
   * A value in braces, such as `{7}`, is sent as a literal or as a parameter. `{last}` stands for the first value of
   * the session's last result that had one.
   */
  readonly sql: string;
  readonly effect: Effect;
  /** The name of the move that produced the statement, for coverage. */
  readonly move?: string;
  /** What the oracle runs instead, if the statement only affects timing. */
  readonly reference?: string;
  /** The statements around it are not valid without it, so the shrinker keeps it. */
  readonly isEssential?: boolean;
  /** It may be invalid under the initial schema, so it cannot be prepared when the session starts. */
  readonly isUnprepared?: boolean;
  /** It can only meet a row lock if it finds a row, so its `55P03` tells the client that there is one. */
  readonly locksFoundRows?: boolean;
  /** It stores a sequence number or a clock reading, whose order among the rows is checked only at the commit. */
  readonly storesDraw?: typeof EXCEPTION.sequenceOrder | typeof EXCEPTION.clockOrder;
  /** It raises exactly one notice, unless it fails first. */
  readonly raisesNotice?: boolean;
  readonly queue?: QueueAccess;
  /** It cannot run in a block, or in one request with other statements. */
  readonly isAlone?: boolean;
  /** The data of a `COPY FROM STDIN`. */
  readonly input?: string;
  /** Its one value does not follow from the data, so the oracle repeats the value that the client saw. */
  readonly isEchoed?: boolean;
  /** Its value is `now()`, in seconds since 1970 (precedence.ts). */
  readonly showsTime?: boolean;
  /** The advisory lock that it asks for (precedence.ts). */
  readonly lock?: { readonly key: number; readonly isShared: boolean };
  /** It fills a new table, a temporary table or a materialized view from `Fixture.sources` (past-reads.ts). */
  readonly isCopy?: boolean;
  /** The table that it looks for, and its one value if there is no such table (missing-names.ts). */
  readonly lookup?: { readonly name: string; readonly ifMissing: string };
  /** The transactions of a routine that commits. The routine raises a notice after each `COMMIT`. */
  readonly parts?: readonly Statement[];
  /** What the session sends after the statement's program, whatever its outcome. */
  readonly cleanUp?: Statement;
}

/** How a statement uses the table that `SKIP LOCKED` scans (skipped-rows.ts). */
export type QueueAccess =
  | { readonly kind: 'insert' | 'enqueue' | 'lock'; readonly id: number }
  /** Locks the rows that it finds. A `claim` is an exclusive `SKIP LOCKED` scan with `LIMIT`. */
  | { readonly kind: 'scan' | 'skip' | 'claim' };

/** `execute` is SQL's `EXECUTE` in a simple query. `unnamed` and `named` use the extended protocol. */
export type Form = 'simple' | 'execute' | 'unnamed' | 'named';

/** Statements that a session sends at once. */
export interface Message {
  readonly pauseMs: number;
  readonly form: Form;
  /** Whether each statement has its own Query or Sync. Otherwise they share one. */
  readonly isPipelined: boolean;
  readonly statements: readonly Statement[];
}

/** Messages that belong together, usually one transaction. An error ends the program, unless a savepoint recovers. */
export type Program = readonly Message[];

export interface SessionScript {
  readonly node: number;
  /** Settings that change nothing in a serial execution. The oracle does not get them. */
  readonly tuning: readonly string[];
  readonly programs: readonly Program[];
}

/** The tables of a round. All statements run with a `search_path` of one schema, which is empty before `create`. */
export interface Fixture {
  readonly name: string;
  readonly create: string;
  /** Restores the initial rows. It does not undo schema changes. */
  readonly reset: string;
  /** Queries whose results are the whole state, without values drawn from sequences and clocks. */
  readonly dump: readonly string[];
  /** Positions in `dump` of tables that only INSERT and TRUNCATE change. Their final rows rule out wrong orders early. */
  readonly appendOnly?: readonly number[];
  /**
   * The relation of each query in `dump`, if only statements that name it as their target can change it. After its last
   * writer it must have its final rows, which also rules out wrong orders early.
   */
  readonly targets?: readonly string[];
  /** A query for the rows of a session's temporary tables. */
  readonly sessionDump?: string;
  /** The tables that copies read. They have no triggers and no foreign keys, so the oracle can exchange their rows. */
  readonly sources?: readonly string[];
  /** The argument of `ALTER TABLE` for each possible split. */
  readonly splits: readonly string[];
  /** Initializes the state of a session. */
  readonly login?: string;
  /** Initializes the session state that a rollback does not restore. It runs at login and after every abort. */
  readonly recover?: string;
}

export interface Round {
  readonly fixture: Fixture;
  readonly sessions: readonly SessionScript[];
}

export const LEVELS = ['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'] as const;
export type Level = (typeof LEVELS)[number];

const VALUE = /\{([^{}]+)\}/g;

export const control = (sql: string): Statement => ({ sql, effect: 'none', isEssential: true });

export const withLiterals = (sql: string): string => sql.replaceAll(VALUE, '$1');

/** Returns the text with `$1`, `$2` and so on, and the literals that they replace. */
export function withParameters(sql: string): { text: string; literals: string[] } {
  const literals: string[] = [];
  const text = sql.replaceAll(VALUE, (_, literal: string) => `$${literals.push(literal)}`);
  return { text, literals };
}

export function statementsOf({ programs }: SessionScript): Statement[] {
  return programs.flat().flatMap(({ statements }) => statements);
}

export function changesSchema({ sessions }: Round): boolean {
  return sessions.flatMap(statementsOf).some(({ effect }) => effect === 'schema');
}
