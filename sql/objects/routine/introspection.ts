/** Rows of `pg_proc`  for user-defined functions, procedures and aggregates. */
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { inputTypes } from '../../catalog/routines/routines.ts';
import { CLASS, classOf } from '../../catalog/system/oids.ts';
import { ownedColumns } from '../../catalog/system/owned-columns.ts';
import { LANGUAGE_OIDS } from '../../catalog/system/built-in-rows.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { isArrayType, typeOid } from '../../types/sql-type.ts';
import { catalogNameOf } from '../../types/type-registry.ts';
import { namedPart } from '../../types/user-types.ts';
import { deparseParameterDefault } from '../../pg-catalog/deparse/deparse-expressions.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';

const MODES = { in: 'i', out: 'o', inout: 'b', variadic: 'v', table: 't' } as const;
/** OIDs of `anyelement` and `anycompatible`, the element types of `anyarray` and `anycompatiblearray`. */
const ANY_ELEMENT = 2283;
const ANY_COMPATIBLE = 5077;

export function* routineRows(
  routine: RoutineDescriptor,
  schema: SchemaSnapshot,
): Iterable<SystemRow> {
  if (classOf(routine) !== CLASS.function) return;
  const { word, returnsSet, settings, standardPath, aggregate } = routine;
  const isStandard = standardPath !== undefined;
  yield {
    oid: routine.id,
    proname: routine.name,
    pronamespace: schema.schemaOid(routine.schema),
    ...ownedColumns(schema.roles, { owner: 'proowner', acl: 'proacl' }, routine),
    prolang: LANGUAGE_OIDS[aggregate === undefined ? routine.language : 'internal'],
    procost: routine.cost,
    prorows: returnsSet ? routine.rows : 0,
    prokind: word.charAt(0),
    prosecdef: routine.isSecurityDefiner,
    proleakproof: routine.isLeakproof,
    proisstrict: routine.isStrict,
    proretset: returnsSet,
    provolatile: routine.volatility.charAt(0),
    proparallel: routine.parallel.charAt(0),
    prorettype: typeOid(routine.result),
    ...parameterColumns(schema, routine),
    prosrc: aggregate === undefined ? (isStandard ? '' : routine.body) : 'aggregate_dummy',
    prosqlbody: isStandard ? routine.body : undefined,
    proconfig: settings.length === 0 ? undefined : settings.map((each) => each.join('=')),
  };
}

function parameterColumns(schema: SchemaSnapshot, routine: RoutineDescriptor): SystemRow {
  const { parameters } = routine;
  const inputs = inputTypes(routine).map(typeOid);
  const variadic = parameters.find(({ mode }) => mode === 'variadic');
  const defaults = parameters.flatMap((each) => deparseParameterDefault(schema, each) ?? []);
  const hasModes = parameters.some(({ mode }) => mode !== 'in');
  const hasNames = parameters.some(({ name }) => name !== undefined);
  return {
    provariadic: variadic && elementOid(variadic.type),
    pronargs: inputs.length,
    pronargdefaults: defaults.length,
    proargtypes: inputs,
    proallargtypes: hasModes ? parameters.map(({ type }) => typeOid(type)) : undefined,
    proargmodes: hasModes ? parameters.map(({ mode }) => MODES[mode].charCodeAt(0)) : undefined,
    proargnames: hasNames ? parameters.map(({ name = '' }) => name) : undefined,
    proargdefaults: defaults.length === 0 ? undefined : defaults.join(', '),
  };
}

function elementOid(list: SqlType): number {
  if (isArrayType(list)) return typeOid(namedPart(list));
  return catalogNameOf(list) === 'anyarray' ? ANY_ELEMENT : ANY_COMPATIBLE;
}
