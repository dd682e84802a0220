/** Rows of `pg_aggregate`, `pg_operator` and `pg_cast` for user-defined aggregates, operators and casts. */
import { OWNER } from '../../catalog/system/oids.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { typeOid } from '../../types/sql-type.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';

export function* aggregateRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const { id, aggregate } of schema.routines) {
    if (aggregate === undefined) continue;
    yield {
      aggfnoid: id,
      aggkind: 'n',
      aggtransfn: aggregate.step.oid,
      aggfinalfn: aggregate.final?.oid,
      aggfinalextra: aggregate.isFinalExtra,
      aggfinalmodify: 'r',
      aggmfinalmodify: 'r',
      aggtranstype: typeOid(aggregate.stateType),
      agginitval: aggregate.initial,
    };
  }
}

export function* userOperatorRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const routine of schema.routines) {
    const { id, name, owner = OWNER, parameters, result, operator } = routine;
    if (operator === undefined) continue;
    const [oprright, oprleft] = parameters.map(({ type }) => typeOid(type)).toReversed();
    yield {
      oid: id,
      oprname: name,
      oprnamespace: schema.schemaOid(routine.schema),
      oprowner: owner,
      oprkind: oprleft === undefined ? 'l' : 'b',
      oprleft,
      oprright,
      oprresult: typeOid(result),
      oprcode: operator.oid,
    };
  }
}

export function* userCastRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const { id, parameters, cast } of schema.routines) {
    if (cast === undefined) continue;
    const [castsource, casttarget] = parameters.map(({ type }) => typeOid(type));
    const { context, by } = cast;
    const castmethod = by === undefined ? 'i' : 'f';
    yield {
      oid: id,
      castsource,
      casttarget,
      castfunc: by?.oid,
      castcontext: context[0],
      castmethod,
    };
  }
}
