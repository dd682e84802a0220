/**
 * The row program of `SELECT coord.next(name)`, where the name is a constant or a parameter. It is an upsert with
 * RETURNING, so in autocommit mode one round of replication can commit many increments of a counter.
 */
import type { Rel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { BindContext } from '../../binder/bind-context.ts';
import { callOf } from '../../binder/calls/call-of.ts';
import { COORD } from '../../coord/coord-schema.ts';
import { NEXT, VALUE_MAX, counterName } from '../../coord/counter-rows.ts';
import { resolveBinary } from '../../functions/operators/operators.ts';
import type { RowChange } from '../../programs/row-change.ts';
import { INT8, TEXT } from '../../types/sql-type.ts';
import type { Plan } from '../statement-planner.ts';
import { ChangeProgram } from './change-program.ts';

type CounterPlan = Pick<
  Plan,
  'program' | 'ineligibility' | 'tables' | 'isReadOnly' | 'changesOnlyTemporary' | 'command'
>;

const VALUE: Scalar = { kind: 'column', type: INT8, id: 1, name: 'value', position: -1 };
const ONE: Scalar = { kind: 'constant', type: INT8, value: 1n };

/** Returns the fields in which the query's plan differs from an ordinary one, or undefined for any other query. */
export function counterPlanOf(ctx: BindContext, rel: Rel): CounterPlan | undefined {
  const name = counterNameIn(rel);
  if (name?.kind !== 'constant' && name?.kind !== 'parameter') return undefined;
  if (ctx.inlinedRoutines.length > 0) return undefined;
  const table = ctx.catalog.relation(COORD, 'counters');
  if (table?.kind !== 'table' || table.rowSecurity !== undefined) return undefined;
  const increment: RowChange = {
    kind: 'upsert',
    strength: 'update',
    arbiters: undefined,
    conditions: [withValue('<', { kind: 'constant', type: INT8, value: VALUE_MAX })],
    set: [{ ordinal: 1, expr: withValue('+', ONE) }],
    readsRevision: false,
    triggers: [],
    returning: [VALUE],
  };
  const checkedName = callOf('counter name', TEXT, [name], ([given]) => counterName(given), false);
  const program = new ChangeProgram(table, increment, {
    source: { lookup: undefined, preconditions: [], conditions: [], limit: undefined, outputs: [] },
    values: { ids: [], of: [checkedName, ONE] },
    shapes: undefined,
    hasTriggers: false,
    isQuery: true,
  });
  return {
    program,
    ineligibility: undefined,
    tables: [table],
    isReadOnly: false,
    changesOnlyTemporary: false,
    command: `${COORD}.${NEXT}()`,
  };
}

function withValue(symbol: string, right: Scalar): Scalar {
  const operator = resolveBinary(symbol, INT8, INT8);
  return { kind: 'binary', type: operator.resultType, operator, left: VALUE, right };
}

/** Returns the argument of `coord.next()`, if the query computes that call once and nothing else. */
function counterNameIn(rel: Rel): Scalar | undefined {
  if (rel.kind !== 'project' || rel.items.length !== 1) return undefined;
  const { input } = rel;
  if (input.kind !== 'values' || input.rows.length !== 1 || input.columns.length > 0)
    return undefined;
  const call = rel.items[0]?.expr;
  if (call?.kind !== 'call') return undefined;
  const { routine } = call.fn;
  return routine?.language === 'internal' && routine.body === NEXT ? call.args[0] : undefined;
}
