/**
 * A theme is a small schema with the moves that conflict on it. In a serial execution, every response of a move must be
 * the same in Quorate and in PostgreSQL. It must not show a value drawn from a sequence or a clock, which the oracle
 * draws differently, nor depend on the order in which a statement visits rows.
 */
import type { Random } from '../../../base/env/env.ts';
import { must } from '../../../base/assert.ts';
import type { Fixture, Statement } from '../script.ts';

/** The random choices of one round. */
export class Dice {
  readonly #random: Random;
  #fresh = 100;

  constructor(random: Random) {
    this.#random = random;
  }

  int(min: number, max: number): number {
    return this.#random.int(min, max);
  }

  chance(probability: number): boolean {
    return this.#random.next() < probability;
  }

  pick<T>(...choices: readonly T[]): T {
    return must(choices[this.int(0, choices.length - 1)]);
  }

  /** Returns a literal or parameter from `min` to `max`. */
  value(min: number, max: number): string {
    return `{${this.int(min, max)}}`;
  }

  /** Returns a number that no other statement of the round has. */
  fresh(): number {
    return ++this.#fresh;
  }
}

/** Returns one statement, or several that must run in a transaction block. */
export type Move = (dice: Dice) => Statement | readonly Statement[];

export interface Theme extends Fixture {
  readonly moves: Readonly<Record<string, Move>>;
  /** Pairs of groups of moves that conflict with each other. A series has one move from each group of one pair. */
  readonly rivals?: readonly (readonly [readonly string[], readonly string[]])[];
  /** The most programs of a session in one round. The search is slow if many writes do not show what they have read. */
  readonly programsMax?: number;
  /** Returns the theme for one series of rounds, which has the same name and the same names of moves. */
  readonly variant?: (dice: Dice) => Theme;
  /** A query that runs alone. It often follows a transaction, whichever moves the round uses. */
  readonly inspection?: (dice: Dice) => Statement;
  /** Schema changes, which some rounds mix in. */
  readonly changes: Readonly<Record<string, (dice: Dice) => string>>;
  /** The fraction of rounds with schema changes. */
  readonly changingShare: number;
  /** Whether the theme compares clock readings of different nodes. */
  readonly needsExactClocks?: boolean;
  /** Whether the theme uses SQL that PostgreSQL 15 lacks. */
  readonly needsPostgres18?: boolean;
}

type Traits = Omit<Statement, 'sql' | 'effect'>;

export const read = (sql: string, traits?: Traits): Statement => ({
  sql,
  effect: 'none',
  ...traits,
});
export const write = (sql: string, traits?: Traits): Statement => ({
  sql,
  effect: 'data',
  ...traits,
});

/** A statement that changes the state of its session, and perhaps data. */
export const configure = (sql: string): Statement => ({ sql, effect: 'session' });

/** Sets a parameter that only affects timing and aborts, until the end of the transaction. */
export const tune = (assignment: string): Statement =>
  read(`SET LOCAL ${assignment}`, { reference: 'SET LOCAL app.unused = 0' });

export const ESSENTIAL: Traits = { isEssential: true };

/** Shows `now()`. The transaction must then see every commit that was acknowledged before that time. */
export function showTime(d: Dice): Statement {
  const time = d.pick('now()', 'now()', 'current_timestamp', 'transaction_timestamp()');
  return read(`SELECT extract(epoch FROM ${time})`, { isEchoed: true, showsTime: true });
}

/** Takes an advisory lock, whose key is private to the round's schema. */
export function advisoryLock(d: Dice, scope: 'xact_lock' | 'lock'): Statement {
  const lock = { key: d.pick(1, 1, 1, 2), isShared: d.chance(0.2) };
  const name = `pg_${d.pick('', '', 'try_')}advisory_${scope}${lock.isShared ? '_shared' : ''}`;
  const key = `hashtext(current_schema), {${lock.key}}`;
  const taking = read(`SELECT ${name}(${key})`, { isEchoed: true, lock });
  if (scope === 'xact_lock') return taking;
  const unlock = `pg_advisory_unlock${lock.isShared ? '_shared' : ''}(${key})`;
  const cleanUp = read(`SELECT ${d.pick(unlock, 'pg_advisory_unlock_all()')}`, { isEchoed: true });
  return { ...taking, cleanUp };
}

/** `nap(ms)` widens the window for a conflict inside a statement. */
export const NAP = `CREATE FUNCTION nap(ms int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
  IF current_setting('app.naps', true) IS DISTINCT FROM 'off' THEN PERFORM pg_sleep(ms / 1000.0); END IF;
END $$`;
