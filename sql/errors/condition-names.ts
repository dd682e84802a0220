/** The condition names that PL/pgSQL accepts for SQLSTATEs, from appendix A of the PostgreSQL manual. */
import { lazy } from '../../base/lazy.ts';
import CONDITIONS from './data/condition-names.json' with { type: 'json' };
import { SqlError } from './sql-error.ts';
import { SQLSTATE } from './sqlstate.ts';

const statesByName = lazy(() => new Map(Object.entries(CONDITIONS.data)));

const namesByState = lazy(() => {
  const own = Object.entries(SQLSTATE).map(([name, state]) => [state, name.toLowerCase()] as const);
  const standard = Object.entries(CONDITIONS.data).flatMap(([name, states]) =>
    states.split(' ').map((state) => [state, name] as const),
  );
  return new Map<string, string>([...own, ...standard]);
});

/** Returns a text such as `undefined table`. An unknown code, which `RAISE` can produce, gets the name of its class. */
export function describeCondition(sqlState: string): string {
  const name = namesByState().get(sqlState) ?? namesByState().get(`${sqlState.slice(0, 2)}000`);
  return name?.replaceAll('_', ' ') ?? 'user-defined error';
}

export function isSqlState(text: string): boolean {
  return /^[0-9A-Z]{5}$/.test(text);
}

/** Returns the SQLSTATEs of a condition name. A few names have two. Fails with 42704 for an unknown name. */
export function conditionsNamed(name: string): readonly string[] {
  const states = statesByName().get(name);
  if (states !== undefined) return states.split(' ');
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `unrecognized exception condition "${name}"`);
}
