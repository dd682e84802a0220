/** What the settings `plpgsql.…` say. They hold when a statement runs, where PostgreSQL has some hold when it compiles. */
import type { Variables } from '../binder/variables.ts';
import type { SqlError } from '../errors/sql-error.ts';
import type { RoutineHost } from './host.ts';

export const EXTRA_CHECKS = [
  'shadowed_variables',
  'too_many_rows',
  'strict_multi_assignment',
] as const;

export type ExtraCheck = (typeof EXTRA_CHECKS)[number];

export interface LanguageOptions {
  /** Unless the body says it. */
  readonly conflict: Variables['conflict'];
  /** Likewise. */
  readonly printsStrictParameters: boolean;
  readonly checksAsserts: boolean;
  /** Of those that are on. */
  readonly extraChecks: ReadonlyMap<ExtraCheck, 'warning' | 'error'>;
}

/** An extra check has found something. */
export function complain(
  host: Pick<RoutineHost, 'options' | 'notice'>,
  check: ExtraCheck,
  error: SqlError,
): void {
  const level = host.options.extraChecks.get(check);
  if (level === 'error') throw error;
  if (level === undefined) return;
  const { sqlState, message, detail, hint } = error;
  host.notice({ severity: 'WARNING', sqlState, message, detail, hint });
}
