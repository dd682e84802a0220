/**
 * The FunctionCall message, with which libpq and JDBC use large objects. It names a function by its OID, and runs as
 * `SELECT f($1, ...)`. Privileges, retries and replays therefore work as for any statement.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { inputTypes } from '../../catalog/routines/routines.ts';
import { functionWithOid } from '../../catalog/system/function-rows.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { typeOid } from '../../types/sql-type.ts';
import { withCatalog } from '../catalog/table-lookup.ts';
import type { DecodeArguments } from '../session-api.ts';
import type { CatalogContext } from '../state/session-context.ts';
import type { Runner } from '../statements/runner.ts';
import { checkFailed, preparedOf } from './extended-protocol.ts';
import { Portal } from './portal.ts';

/** Returns a portal for the call. The session does not list it, so the client's unnamed statement and portal remain. */
export function* portalOfCall(runner: Runner, oid: number, decode: DecodeArguments): Steps<Portal> {
  checkFailed(runner.ctx, undefined);
  const { schema, name, typeOids, isPlain } = yield* calleeOf(runner.ctx, oid);
  if (!isPlain)
    throw notSupported(
      `cannot call function "${name}" via fastpath interface`,
      'Call the function in a SELECT.',
    );
  const args = typeOids.map((_, i) => `$${i + 1}`).join(', ');
  const text = `SELECT ${quoteIdentifier(schema)}.${quoteIdentifier(name)}(${args})`;
  const prepared = yield* preparedOf(runner, { name: '', text, typeOids, sink: undefined });
  const types = must(prepared.description).parameterTypes;
  return new Portal('', prepared, { types, values: yield* evaluating(() => decode(types)) });
}

interface Callee {
  readonly schema: string;
  readonly name: string;
  readonly typeOids: readonly number[];
  /** True for an ordinary function with fixed parameters and one result. */
  readonly isPlain: boolean;
}

function* calleeOf(ctx: CatalogContext, oid: number): Steps<Callee> {
  const builtIn = functionWithOid(oid);
  if (builtIn !== undefined) {
    const { name, argTypes, row } = builtIn;
    const { prokind, proretset = false, provariadic = 0 } = row;
    const isPlain = prokind === 'f' && proretset === false && provariadic === 0;
    return { schema: 'pg_catalog', name, typeOids: argTypes, isPlain };
  }
  const found = yield* withCatalog(ctx, (catalog) => catalog.byId(oid));
  if (found?.kind !== 'routine')
    throw new SqlError(SQLSTATE.UNDEFINED_FUNCTION, `function with OID ${oid} does not exist`);
  const { schema, name, word, returnsSet, parameters } = found;
  const isPlain =
    word === 'function' && !returnsSet && parameters.every(({ mode }) => mode !== 'variadic');
  return { schema, name, typeOids: inputTypes(found).map(typeOid), isPlain };
}
