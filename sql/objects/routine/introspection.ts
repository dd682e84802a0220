/** User-defined functions, procedures, aggregates, operators and casts in the system catalogs. */
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { inputTypes } from '../../catalog/routines/routines.ts';
import { LANGUAGE_OIDS } from '../../catalog/system/built-in-rows.ts';
import { functionWithOid } from '../../catalog/system/function-rows.ts';
import { CLASS, classOf } from '../../catalog/system/oids.ts';
import { ownedColumns } from '../../catalog/system/owned-columns.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import type { ObjectAddress, ObjectIdentity } from '../../functions/catalog-lookups.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { deparseParameterDefault } from '../../pg-catalog/deparse/deparse-expressions.ts';
import type { FindAddress, Introspection } from '../../pg-catalog/introspection.ts';
import { functionNameOf, userFunction } from '../../pg-catalog/lookups/routine-lookups.ts';
import { fullTypeName, inSchema, joinedNames, UNNAMED } from '../../pg-catalog/object-naming.ts';
import { ofNonRelations, ofRoutines } from '../../pg-catalog/row-sources.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import type { ObjectNames } from '../../types/format-context.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { isArrayType, REGOPERATOR, REGPROCEDURE, REGTYPE, typeOid } from '../../types/sql-type.ts';
import { catalogNameOf, typeOfOid } from '../../types/type-registry.ts';
import { namedPart } from '../../types/user-types.ts';
import { aggregateRows, userCastRows, userOperatorRows } from './derived-rows.ts';

const findRoutineAddress: FindAddress = (_schema, known, { names, args }) => {
  const object = known.oidOf(REGPROCEDURE.oid, `${joinedNames(names)}(${args.join()})`);
  return { catalog: CLASS.function, object, column: 0 };
};

export const ROUTINE_INTROSPECTION: Introspection = {
  rows: {
    pg_proc: [ofRoutines(routineRows)],
    pg_aggregate: [ofNonRelations(aggregateRows)],
    pg_cast: [ofNonRelations(userCastRows)],
    pg_operator: [ofNonRelations(userOperatorRows)],
  },
  identities: {
    [CLASS.function]: identifyFunction,
    [CLASS.operator]: identifyOperatorOrCast,
    [CLASS.cast]: identifyOperatorOrCast,
  },
  addresses: {
    function: findRoutineAddress,
    procedure: findRoutineAddress,
    aggregate: findRoutineAddress,
    routine: findRoutineAddress,
  },
};

const MODES = { in: 'i', out: 'o', inout: 'b', variadic: 'v', table: 't' } as const;
/** OIDs of `anyelement` and `anycompatible`, the element types of `anyarray` and `anycompatiblearray`. */
const ANY_ELEMENT = 2283;
const ANY_COMPATIBLE = 5077;

function* routineRows(routine: RoutineDescriptor, schema: SchemaSnapshot): Iterable<SystemRow> {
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

function identifyFunction(
  schema: SchemaSnapshot,
  shown: ObjectNames,
  { object: oid }: ObjectAddress,
): ObjectIdentity | undefined {
  const found = functionNameOf(schema, oid);
  if (found === undefined) return undefined;
  const whole = inSchema('function', found, shown.nameOf(REGPROCEDURE.oid, oid));
  const args = found.argTypes.map((each) => {
    const type = schema.type(each) ?? typeOfOid(each);
    return type === undefined ? String(each) : fullTypeName(type);
  });
  const isAggregate = functionWithOid(oid)?.row.prokind === 'a';
  const kind = userFunction(schema, oid)?.word ?? (isAggregate ? 'aggregate' : 'function');
  return { ...whole, kind, name: undefined, identity: `${whole.identity}(${args.join()})`, args };
}

function identifyOperatorOrCast(
  snapshot: SchemaSnapshot,
  shown: ObjectNames,
  { catalog, object }: ObjectAddress,
): ObjectIdentity | undefined {
  const routine = snapshot.descriptor(object);
  if (routine?.kind !== 'routine' || classOf(routine) !== catalog) return undefined;
  const types = inputTypes(routine).map((type) => snapshot.currentType(type));
  const { id, word: kind, schema, name } = routine;
  const args = types.map(fullTypeName);
  if (kind === 'operator') {
    const identity = `${quoteIdentifier(schema)}.${name}(${['NONE', ...args].slice(-2).join()})`;
    const description = `operator ${shown.nameOf(REGOPERATOR.oid, id)}`;
    return { kind, schema, name: undefined, identity, names: [schema, name], args, description };
  }
  const near = types.map((type) => shown.nameOf(REGTYPE.oid, typeOid(type)));
  return {
    ...UNNAMED,
    kind,
    identity: `(${args.join(' AS ')})`,
    names: args.slice(0, 1),
    args: args.slice(1),
    description: `cast from ${near.join(' to ')}`,
  };
}
