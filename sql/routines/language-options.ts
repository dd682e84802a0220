/**
 * The `plpgsql.*` settings. All of them apply when a statement runs, whereas PostgreSQL applies some at compile time.
 */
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
  /** `plpgsql.variable_conflict`. A routine's body can override it. */
  readonly conflict: Variables['conflict'];
  /** `plpgsql.print_strict_params`. A routine's body can override it. */
  readonly printsStrictParameters: boolean;
  readonly checksAsserts: boolean;
  /** The severity of each extra check that is enabled. */
  readonly extraChecks: ReadonlyMap<ExtraCheck, 'warning' | 'error'>;
}

/** The options of a routine that runs without a session. */
export const DEFAULT_OPTIONS: LanguageOptions = {
  conflict: 'error',
  printsStrictParameters: false,
  checksAsserts: true,
  extraChecks: new Map(),
};

/**
 * Reports a failed extra check as an error or a warning, depending on the settings. Does nothing if the check is
 * disabled.
 */
export function reportExtraCheck(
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
