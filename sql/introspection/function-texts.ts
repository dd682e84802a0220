/** Describes built-in functions as PostgreSQL does, both as `pg_proc` rows and as CREATE FUNCTION statements. */
import { quoteIdentifier } from '../parser/print/print.ts';
import { catalogNameOf, typeOfOid } from '../types/sql-type.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import type { NamedFunction } from '../catalog/system/function-rows.ts';
import { allFunctions } from '../catalog/system/function-rows.ts';
import { ATTRIBUTES, C_NAMES, SQL_BODIES } from './function-sources.ts';
import { ownedColumnsOf } from '../catalog/system/owned-columns.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import { LANGUAGE_OIDS } from './server-rows.ts';

let sources: ReadonlyMap<string, string> | undefined;

/**
 * Looks up the source of a signature such as `abs(int4)`. The result is a C function name such as `int4abs`, or an SQL
 * body starting with `RETURN`.
 */
function sourceOf(signature: string): string | undefined {
  if (sources === undefined) {
    const names = C_NAMES.trim().split(/\s+/);
    const pairs = names.flatMap((name, i) => (i % 2 === 0 ? [[name, names[i + 1] ?? '']] : []));
    const bodies = SQL_BODIES.trim().split('\n');
    const written = bodies.map((line) => [
      line.slice(0, line.indexOf(' ')),
      line.slice(line.indexOf(' ') + 1),
    ]);
    sources = new Map([...pairs, ...written] as [string, string][]);
  }
  return sources.get(signature);
}

let attributes: ReadonlyMap<string, string> | undefined;

function attributesOf(signature: string): string | undefined {
  attributes ??= new Map(
    ATTRIBUTES.trim()
      .split(/\n(?=\S)/)
      .flatMap((text) => {
        const [words = '', list = ''] = text.split(':\n');
        return list
          .trim()
          .split(/\s+/)
          .map((each) => [each, words] as const);
      }),
  );
  return attributes.get(signature);
}

const VOLATILITIES: Readonly<Record<string, string>> = { i: 'IMMUTABLE ', s: 'STABLE ', v: '' };

interface FunctionDefinition {
  /** The name of a C function, or an SQL body starting with `RETURN`. */
  readonly source: string;
  readonly isSql: boolean;
  /** The attribute clause, such as `STABLE PARALLEL SAFE STRICT COST 10`. */
  readonly attributes: string;
}

function functionDefinitionOf({ name, argTypes, row }: NamedFunction): FunctionDefinition {
  const signature = `${name}(${argTypes.map(plainType).join()})`;
  const source = sourceOf(signature) ?? name;
  const isSql = source.startsWith('RETURN ');
  const volatility = VOLATILITIES[row.provolatile as string] ?? '';
  const strict = row.proisstrict === true ? ' STRICT' : '';
  const cost = isSql ? ' COST 1' : '';
  const attributes = attributesOf(signature) ?? `${volatility}PARALLEL SAFE${strict}${cost}`;
  return { source, isSql, attributes };
}

let rows: readonly SystemRow[] | undefined;

export function functionRows(roles: RolesDescriptor): Iterable<SystemRow> {
  rows ??= allFunctions().map((fn): SystemRow => {
    const { source, isSql, attributes } = functionDefinitionOf(fn);
    if (fn.row.prokind !== 'f') return fn.row;
    const [, cost = isSql ? 100 : 1] = /COST (\d+)/.exec(attributes) ?? [];
    const [, parallel = 'unsafe'] = /PARALLEL (\w+)/.exec(attributes) ?? [];
    return {
      ...fn.row,
      ...(isSql ? { prolang: LANGUAGE_OIDS.sql, prosrc: '' } : { prosrc: source }),
      provolatile: /^[IS]/.exec(attributes)?.[0].toLowerCase() ?? 'v',
      proparallel: parallel.charAt(0).toLowerCase(),
      proisstrict: attributes.includes('STRICT'),
      procost: Number(cost),
    };
  });
  return rows.map((row) => {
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
