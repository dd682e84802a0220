/** The condition names that PL/pgSQL accepts for SQLSTATEs, from appendix A of the PostgreSQL manual. */
import CONDITIONS from './data/condition-names.json' with { type: 'json' };
import { SqlError } from './sql-error.ts';
import { SQLSTATE } from './sqlstate.ts';

export function isSqlState(text: string): boolean {
  return /^[0-9A-Z]{5}$/.test(text);
}

/** Returns the SQLSTATEs of a condition name. A few names have two. Fails with 42704 for an unknown name. */
export function conditionsNamed(name: string): readonly string[] {
  const found = Object.entries(CONDITIONS.data).find(([each]) => each === name);
  if (found !== undefined) return found[1].split(' ');
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `unrecognized exception condition "${name}"`);
}
