/** pg_aggregate, pg_operator and pg_cast: the aggregates, operators and casts that users have made. */
import { calleeIds } from '../catalog/derived-routines.ts';
import type { RoutineDescriptor } from '../catalog/routines.ts';
import { CLASS, OWNER } from '../catalog/system/oids.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import { typeOid } from '../types/sql-type.ts';
import type { Place } from './relation-rows.ts';
import { depends, dependsOnTypes } from './relation-rows.ts';
import type { SchemaSnapshot } from './schema-snapshot.ts';
import type { TablePart } from './table-contents.ts';

const OPERATORS = 2617;
const CASTS = 2605;

function routinesOf({ descriptors }: SchemaSnapshot): readonly RoutineDescriptor[] {
  return descriptors.filter((each) => each.kind === 'routine');
}

export function* aggregateRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const { id, aggregate } of routinesOf(schema)) {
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

export function* ownOperatorRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const routine of routinesOf(schema)) {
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

export function* ownCastRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const { id, parameters, cast } of routinesOf(schema)) {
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

/** On the functions that they call; of operators and casts, which are not in pg_proc, on their types too. */
export function derivedDependencyParts(schema: SchemaSnapshot): Iterable<TablePart> {
  return routinesOf(schema).flatMap((routine) => {
    // NB: the routine and its id are those of its other dependencies.
    const origin = routine.aggregate ?? routine.operator ?? routine.cast;
    return origin === undefined
      ? []
      : { origin, id: -routine.id, rows: () => dependenciesOf(routine) };
  });
}

function* dependenciesOf(routine: RoutineDescriptor): Iterable<SystemRow> {
  const { id, parameters, aggregate, operator } = routine;
  const own: Place = [aggregate ? CLASS.function : operator ? OPERATORS : CASTS, id];
  for (const callee of calleeIds(routine)) yield depends(own, [CLASS.function, callee], 'n');
  yield* dependsOnTypes(
    own,
    aggregate ? [aggregate.stateType] : parameters.map(({ type }) => type),
  );
}
