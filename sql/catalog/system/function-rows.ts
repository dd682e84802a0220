/** The built-in rows of pg_proc: the functions that SQL can call, and the input and output functions of types. */
import { must } from '../../../base/assert.ts';
import { aggregateSignatures } from '../../functions/aggregates/aggregates.ts';
import type { Signature } from '../../functions/function-types.ts';
import type { DeclaredType } from '../../functions/polymorphic-types.ts';
import { functionSignatures } from '../../functions/scalar-functions.ts';
import { windowSignatures } from '../../functions/windows/window-functions.ts';
import type { RecordField, SqlType } from '../../types/sql-type.ts';
import { BYTEA, CITEXT, OID, VOID } from '../../types/sql-type.ts';
import { EXTENSIONS } from '../../extensions/all-extensions.ts';
import { isExtensionFunction } from '../../functions/extension-functions.ts';
import { isNewerFunction } from '../../functions/newer-functions.ts';
import {
  allTypes,
  catalogNameOf,
  categoryOf,
  displayName,
  typeOfOid,
} from '../../types/type-registry.ts';
import { functionOid } from './function-oids.ts';
import type { SystemRow } from './system-row.ts';
import { WITH_MODIFIER, typeFunctions } from './type-rows.ts';
import { HSTORE } from '../../types/modules/hstore.ts';
import { TRIGGER_FUNCTIONS } from '../../functions/system/trigger-functions.ts';

/** The OIDs of the pseudo-types, by name. */
const PSEUDO_TYPES = new Map(
  [...allTypes()]
    .filter((type) => categoryOf(type) === 'P')
    .map((type) => [catalogNameOf(type), type.oid] as const),
);
const CATALOG = 11;
const INTERNAL = 12;
const VOLATILITIES = { immutable: 'i', stable: 's', volatile: 'v' } as const;

export interface NamedFunction {
  readonly oid: number;
  readonly name: string;
  readonly argTypes: readonly number[];
  /** The output columns, if the function returns records. */
  readonly outputs?: readonly RecordField[] | undefined;
  /** True if PostgreSQL 15 lacks the function. */
  readonly isNewer?: boolean;
  readonly row: SystemRow;
}

let functions: readonly NamedFunction[] | undefined;

export function allFunctions(): readonly NamedFunction[] {
  functions ??= distinct([
    ...signatures(),
    ...typeInputAndOutput(),
    ...triggerFunctions(),
    ...languageHandlers(),
  ]);
  return functions;
}

/** Formats a function's signature, such as `length(text)`. */
export function signatureOf({ name, argTypes }: NamedFunction): string {
  const shown = argTypes.map((oid) => {
    const type = typeOfOid(oid);
    return type === undefined ? String(oid) : displayName(type);
  });
  return `${name}(${shown.join(', ')})`;
}

let byName: Map<string, NamedFunction[]> | undefined;

export function functionsCalled(name: string): readonly NamedFunction[] {
  if (byName === undefined) {
    byName = new Map();
    for (const each of allFunctions()) {
      byName.getOrInsert(each.name, []).push(each);
    }
  }
  return byName.get(name) ?? [];
}

let byOid: ReadonlyMap<number, NamedFunction> | undefined;

export function functionWithOid(oid: number): NamedFunction | undefined {
  byOid ??= new Map(allFunctions().map((each) => [each.oid, each]));
  return byOid.get(oid);
}

/** Returns the OID of the overload that accepts these argument types, or of the first overload if none does. */
export function functionOf(name: string, types: readonly SqlType[]): number | undefined {
  const pseudo = new Set(PSEUDO_TYPES.values());
  const found = functionsCalled(name);
  if (found.length === 0 && isExtensionFunction(name)) {
    // The functions of hstore have no rows here, but they have privileges.
    const oids = types.map((type) => ('CP'.includes(categoryOf(type)) ? 0 : type.oid));
    return functionOid(`${name}(${oids.join()})`);
  }
  const fits = ({ argTypes }: NamedFunction): boolean =>
    argTypes.length === types.length &&
    argTypes.every((oid, i) => oid === types[i]?.oid || pseudo.has(oid));
  return (found.find(fits) ?? found[0])?.oid;
}

/** Removes duplicates by OID. Overloads that differ only in the kind of literal they accept appear as one function. */
function distinct(all: readonly NamedFunction[]): readonly NamedFunction[] {
  return [...new Map(all.map((each) => [each.oid, each])).values()];
}

/**
 * Lists the built-in functions, aggregates and window functions. Overloads for citext and hstore are omitted, because
 * those extensions may not be installed.
 */
function* signatures(): Iterable<NamedFunction> {
  const isAlwaysThere = ({ argTypes, resultType }: Signature): boolean =>
    ![...argTypes, resultType].some((type) => type === CITEXT || type === HSTORE);
  for (const signature of functionSignatures()) {
    if (isAlwaysThere(signature)) yield named(signature, signature.isSet ? 's' : 'f');
  }
  for (const signature of aggregateSignatures()) {
    if (isAlwaysThere(signature)) yield named(signature, 'a');
  }
  for (const signature of windowSignatures()) yield named(signature, 'w');
}

function named(signature: Signature, kind: 'f' | 's' | 'a' | 'w'): NamedFunction {
  const { name, argTypes, variadicType, resultType } = signature;
  const types = [...argTypes, ...(variadicType === undefined ? [] : [variadicType])];
  const oids = types.map(oidOf);
  const oid = functionOid(`${name}(${oids.join()})`);
  return {
    oid,
    name,
    argTypes: oids,
    isNewer: isNewerFunction(name, types),
    outputs: typeof resultType === 'string' ? undefined : resultType.fields,
    row: {
      ...common(oid, name, oids),
      prokind: kind === 's' ? 'f' : kind,
      proretset: kind === 's',
      prorows: kind === 's' ? 1000 : 0,
      provolatile: VOLATILITIES[signature.volatility],
      proisstrict: signature.isStrict,
      provariadic: variadicType === undefined ? 0 : oidOf(variadicType),
      prorettype: oidOf(resultType),
      proargmodes:
        variadicType === undefined ? undefined : [...argTypes.map(() => code('i')), code('v')],
    },
  };
}

function common(oid: number, proname: string, argTypes: readonly number[]): SystemRow {
  return {
    oid,
    proname,
    pronamespace: CATALOG,
    prolang: INTERNAL,
    procost: 1,
    proparallel: 's',
    pronargs: argTypes.length,
    proargtypes: argTypes,
    prosrc: proname,
  };
}

function oidOf(type: DeclaredType): number {
  return typeof type === 'string' ? pseudoType(type) : type.oid;
}

function pseudoType(name: string): number {
  return must(PSEUDO_TYPES.get(name));
}

function code(letter: string): number {
  return letter.charCodeAt(0);
}

function* typeInputAndOutput(): Iterable<NamedFunction> {
  const cstring = pseudoType('cstring');
  const internal = pseudoType('internal');
  yield plain('domain_in', [cstring, 26, 23], pseudoType('any'));
  yield plain('domain_recv', [internal, 26, 23], pseudoType('any'));
  const ofExtensions = [...EXTENSIONS.values()].flatMap(({ types = [] }) => types);
  for (const type of [...allTypes(), ...ofExtensions.map((each) => each.type)]) {
    for (const [i, name] of typeFunctions(type).entries()) {
      const isIn = i % 2 === 0;
      // The input functions of arrays and of types with a modifier also take a type OID and the modifier.
      const isLong = type.name === 'array' || WITH_MODIFIER.has(type.name);
      const rest = isIn && isLong ? [26, 23] : [];
      const outside = i < 2 ? cstring : isIn ? internal : BYTEA.oid;
      const argTypes = [isIn ? outside : type.oid, ...rest];
      const prorettype = isIn ? type.oid : outside;
      yield plain(name, argTypes, prorettype);
    }
    const modifying = `${catalogNameOf(type)}typmod`;
    if (WITH_MODIFIER.has(catalogNameOf(type))) {
      yield plain(`${modifying}in`, [internal], 23);
      yield plain(`${modifying}out`, [23], cstring);
    }
  }
  const anyenum = pseudoType('anyenum');
  for (const name of ['enum_in', 'enum_recv']) yield plain(name, [cstring], anyenum);
  for (const name of ['enum_out', 'enum_send']) yield plain(name, [anyenum], cstring);
  yield plain('array_subscript_handler', [internal], internal);
}

function* triggerFunctions(): Iterable<NamedFunction> {
  for (const [name, { oid }] of TRIGGER_FUNCTIONS) {
    const row = { ...common(oid, name, []), prokind: 'f', provolatile: 'v' };
    yield { oid, name, argTypes: [], row: { ...row, prorettype: pseudoType('trigger') } };
  }
}

/** The functions that the row of `plpgsql` in `pg_language` refers to. SQL cannot call them. */
function* languageHandlers(): Iterable<NamedFunction> {
  yield plain('plpgsql_call_handler', [], pseudoType('language_handler'));
  yield plain('plpgsql_inline_handler', [pseudoType('internal')], VOID.oid);
  yield plain('plpgsql_validator', [OID.oid], VOID.oid);
}

function plain(name: string, argTypes: readonly number[], prorettype: number): NamedFunction {
  const oid = functionOid(name);
  const row = { ...common(oid, name, argTypes), prokind: 'f', proisstrict: true, provolatile: 'i' };
  return { oid, name, argTypes, row: { ...row, prorettype } };
}
