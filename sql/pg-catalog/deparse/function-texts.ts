/** Describes built-in functions as PostgreSQL does, both as `pg_proc` rows and as CREATE FUNCTION statements. */
import { lazy } from '../../../base/lazy.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import type { NamedFunction } from '../../catalog/system/function-rows.ts';
import { allFunctions } from '../../catalog/system/function-rows.ts';
import { ownedColumnsOf } from '../../catalog/system/owned-columns.ts';
import { LANGUAGE_OIDS } from '../../catalog/system/built-in-rows.ts';
import { isBuiltInMember, EXTENSIONS } from '../../extensions/all-extensions.ts';
import type { SchemaSnapshot } from '../schema-snapshot.ts';
import { isExtensionFunction } from '../../functions/extension-functions.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { catalogNameOf, typeOfOid } from '../../types/type-registry.ts';
import FUNCTIONS from '../data/function-sources.json' with { type: 'json' };
import { typeFunctions } from '../../catalog/system/type-rows.ts';

/** The source of a signature such as `abs(int4)`: a C function name such as `int4abs`, or a body with `RETURN`. */
const SOURCES: Readonly<Record<string, string>> = FUNCTIONS.data.sources;

const attributesBySignature = lazy(() => {
  const groups = Object.entries(FUNCTIONS.data.attributes);
  return new Map(groups.flatMap(([clause, list]) => list.split(' ').map((each) => [each, clause])));
});

const VOLATILITIES: Readonly<Record<string, string>> = { i: 'IMMUTABLE ', s: 'STABLE ', v: '' };

interface FunctionDefinition {
  /** The name of a C function, or an SQL body starting with `RETURN`. */
  readonly source: string;
  readonly isSql: boolean;
  /** The attribute clause, such as `STABLE PARALLEL SAFE STRICT COST 10`. */
  readonly attributes: string;
}

function functionDefinitionOf(fn: NamedFunction): FunctionDefinition {
  const signature = signatureOf(fn);
  const source = SOURCES[signature] ?? fn.name;
  const isSql = source.startsWith('RETURN ');
  const attributes = attributesBySignature().get(signature) ?? defaultAttributes(fn, isSql);
  return { source, isSql, attributes };
}

export function signatureOf({ name, argTypes }: NamedFunction): string {
  return `${name}(${argTypes.map(plainType).join()})`;
}

/** Returns the attribute clause that follows from the function's entry. The data file lists the exceptions. */
export function defaultAttributes({ row }: NamedFunction, isSql: boolean): string {
  const volatility = VOLATILITIES[row.provolatile as string] ?? '';
  const strict = row.proisstrict === true ? ' STRICT' : '';
  return `${volatility}PARALLEL SAFE${strict}${isSql ? ' COST 1' : ''}`;
}

let rows: readonly SystemRow[] | undefined;

/** Maps the names of the input and output functions of installable types to their extensions. */
const extensionsOfTypeFunctions = lazy(() => {
  const found = new Map<string, string>();
  for (const { name, types = [], isBuiltIn } of EXTENSIONS.values())
    for (const each of isBuiltIn ? [] : types.flatMap(({ type }) => typeFunctions(type)))
      found.set(each, name);
  return found;
});

export function functionRows(roles: RolesDescriptor): Iterable<SystemRow> {
  return rowsWhere(
    roles,
    (name) => !isExtensionFunction(name) && !extensionsOfTypeFunctions().has(name),
  );
}

/** A built-in function of an extension appears in `pg_catalog`, unless the extension's schema has it as a member. */
export function extensionFunctionRows({
  roles,
  routines,
  extensions,
}: SchemaSnapshot): Iterable<SystemRow> {
  const members = new Set(routines.filter(isBuiltInMember).map(({ name }) => name));
  const installed = new Set<string | undefined>(extensions.map(({ name }) => name));
  return rowsWhere(roles, (name) =>
    isExtensionFunction(name)
      ? !members.has(name)
      : installed.has(extensionsOfTypeFunctions().get(name)),
  );
}

function rowsWhere(roles: RolesDescriptor, test: (name: string) => boolean): Iterable<SystemRow> {
  rows ??= allFunctions().map((fn): SystemRow => {
    const { source, isSql, attributes } = functionDefinitionOf(fn);
    if (fn.row.prokind !== 'f') return fn.row;
    const [, cost = isSql ? 100 : 1] = /COST (\d+)/.exec(attributes) ?? [];
    const [, parallel = 'unsafe'] = /PARALLEL (\w+)/.exec(attributes) ?? [];
    return {
      ...fn.row,
      ...(isSql ? { prolang: LANGUAGE_OIDS.sql, prosrc: '' } : { prosrc: source }),
      provolatile: /^(IMMUTABLE|STABLE)/.exec(attributes)?.[0].charAt(0).toLowerCase() ?? 'v',
      proparallel: parallel.charAt(0).toLowerCase(),
      proisstrict: attributes.includes('STRICT'),
      procost: Number(cost),
    };
  });
  return rows
    .filter((row) => test(row.proname as string))
    .map((row) => {
      const names = { owner: 'proowner', acl: 'proacl' };
      return { ...row, ...ownedColumnsOf(roles, names, 'f', row.oid as number) };
    });
}

/**
 * Returns the CREATE FUNCTION statement of a built-in function. `list` and `result` are the outputs of
 * `pg_get_function_arguments` and `pg_get_function_result`.
 */
export function functionText(fn: NamedFunction, list: string, result: string): string {
  const { source, isSql, attributes } = functionDefinitionOf(fn);
  return [
    `CREATE OR REPLACE FUNCTION pg_catalog.${quoteIdentifier(fn.name)}(${list})`,
    ` RETURNS ${result}`,
    ` LANGUAGE ${isSql ? 'sql' : 'internal'}`,
    ` ${attributes}`,
    isSql ? source : `AS $function$${source}$function$`,
    '',
  ].join('\n');
}

function plainType(oid: number): string {
  const type = typeOfOid(oid);
  return type === undefined ? String(oid) : catalogNameOf(type);
}
