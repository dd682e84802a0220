/** A minimal SQL interface that real and simulated clusters both offer, so that the same transactions run on both. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Session, Statement } from '../workload.ts';
import type { Target } from './target.ts';

/** A result value. The benchmark driver returns text, and other clients may return parsed values. */
export type Value = string | number | boolean | null | undefined;

/** Executes SQL on one connection and returns the rows. On failure it rejects with an error that has a SQLSTATE. */
export type Sql = (text: string, ...values: Value[]) => Promise<readonly (readonly Value[])[]>;

export interface Connection {
  readonly sql: Sql;
  close(): void;
}

export interface Clock {
  nowMs(): number;
  sleep(ms: number): Promise<void>;
}

/** A real or a simulated database, with the clock of its clients. */
export interface Database extends Clock {
  connect(client: number): Promise<Connection>;
}

export const REAL_CLOCK: Clock = { nowMs: () => performance.now(), sleep };

/** Returns the SQLSTATE of an error from the benchmark driver, `pg` or `quorate/testing`. */
export function sqlStateOf(error: unknown): string | undefined {
  const { sqlState, code } = error as { sqlState?: string; code?: string };
  return sqlState ?? code;
}

export function databaseOf(target: Target): Database {
  const connect = async (client: number): Promise<Connection> => {
    const session = await target.connect(client);
    return { sql: sqlOf(session), close: () => session.close() };
  };
  return { connect, ...REAL_CLOCK };
}

/** Prepares each statement that has parameters once. */
export function sqlOf(session: Session): Sql {
  const statements = new Map<string, Statement>();
  return async (text, ...values) => {
    const statement = statements.get(text) ?? { name: `s${statements.size}`, text };
    statements.set(text, statement);
    const fields = values.map((value) => value?.toString() ?? null);
    const result =
      fields.length === 0
        ? (await session.query(text)).at(-1)
        : await session.execute(statement, fields);
    return result?.rows ?? [];
  };
}
