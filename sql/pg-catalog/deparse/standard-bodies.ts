/**
 * Deparses an SQL-standard routine body (`RETURN ...` or `BEGIN ATOMIC ... END`) with schema-qualified relations,
 * functions and types. A dump can then recreate the routine under any search path, and can order it after the objects
 * that it uses.
 */
import { statementsOf } from '../../binder/calls/inlining.ts';
import type { CatalogAddress } from '../../catalog/dependencies.ts';
import { roleWithOid, ownerOf } from '../../catalog/roles/role-privileges.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { resolvedBodyOf } from '../../catalog/routines/routines.ts';
import { functionsCalled } from '../../catalog/system/function-rows.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import { parseSearchPath } from '../../parser/names/search-path.ts';
import { parseExpression } from '../../parser/parse.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { typeOid } from '../../types/sql-type.ts';
import { deparseBody } from './deparse-body.ts';
import type { SchemaSnapshot } from '../schema-snapshot.ts';

interface StandardBody {
  readonly sql: string;
  /**
   * The objects that an unresolved body's names currently refer to. Empty for a resolved body, which records its own
   * dependencies.
   */
  readonly uses: readonly CatalogAddress[];
}

type Name = Pick<QualifiedName, 'schema' | 'name' | 'position'>;

interface Mention {
  readonly what: 'relation' | 'function' | 'type' | 'common table';
  readonly name: Name;
}

/** Returns the routine's SQL-standard body, or undefined if its body is a string literal. */
export function standardBodyOf(
  schema: SchemaSnapshot,
  routine: RoutineDescriptor,
): StandardBody | undefined {
  const { standardPath, body, id } = routine;
  if (standardPath === undefined) return undefined;
  const resolved = resolvedBodyOf(routine);
  if (resolved !== undefined) {
    return { sql: deparseBody(routine, resolved, (used) => schema.descriptor(used)), uses: [] };
  }
  const owner = roleWithOid(schema.roles, ownerOf(routine))?.name ?? '';
  const path = parseSearchPath(standardPath, owner);
  const mentions = [...mentionsIn(statementsOf(routine).map(({ parsed }) => parsed.statement))];
  const common = mentions
    .filter(({ what }) => what === 'common table')
    .map(({ name }) => name.name);
  const uses = new Map<string, CatalogAddress>();
  let sql = body;
  for (const { what, name } of mentions.sort((a, b) => b.name.position - a.name.position)) {
    const { schema: qualifier, position } = name;
    if (what === 'relation' && qualifier === undefined && common.includes(name.name)) continue;
    const schemas = qualifier === undefined ? path : [qualifier];
    const home = schemas.find((each) => addressesOf(schema, what, each, name.name).length > 0);
    if (home === undefined || home === 'pg_catalog') continue;
    for (const place of addressesOf(schema, what, home, name.name)) {
      if (place[1] !== id) uses.set(place.join(), place);
    }
    if (qualifier !== undefined) continue;
    sql = `${sql.slice(0, position)}${quoteIdentifier(home)}.${sql.slice(position)}`;
  }
  return { sql, uses: [...uses.values()] };
}

/**
 * Returns the objects used by parameter defaults that older versions stored without a dependency list. The names in
 * those defaults are schema-qualified.
 */
export function usedByDefaults(
  schema: SchemaSnapshot,
  { parameters }: RoutineDescriptor,
): readonly CatalogAddress[] {
  const defaults = parameters
    .filter(({ defaultUses }) => defaultUses === undefined)
    .map(({ defaultSql }) => defaultSql && parseExpression(defaultSql));
  return [...mentionsIn(defaults)].flatMap(({ what, name }) =>
    name.schema === undefined ? [] : addressesOf(schema, what, name.schema, name.name),
  );
}

function addressesOf(
  schema: SchemaSnapshot,
  what: Mention['what'],
  home: string,
  name: string,
): readonly CatalogAddress[] {
  switch (what) {
    case 'relation': {
      const found = schema.named(home, name);
      return found === undefined ? [] : [[CLASS.relation, found.id]];
    }
    case 'type': {
      const found = schema.typeNamed(home, name);
      return found === undefined ? [] : [[CLASS.type, typeOid(found)]];
    }
    case 'function':
      // If a built-in function has the same name, leave the call unqualified so that overload resolution decides.
      if (functionsCalled(name).some(({ isNewer }) => isNewer !== true)) return [];
      return schema.routinesNamed(home, name).map(({ id }) => [CLASS.function, id]);
    case 'common table':
      return [];
  }
}

function* mentionsIn(node: unknown): Iterable<Mention> {
  if (typeof node !== 'object' || node === null) return;
  const { kind, name, table } = node as Readonly<Record<string, unknown>>;
  if (kind === 'table ref') yield { what: 'relation', name: name as Name };
  else if (kind === 'insert') yield { what: 'relation', name: table as Name };
  else if (kind === 'function call') yield { what: 'function', name: node as Name };
  else if ('arrayDimensions' in node) yield { what: 'type', name: node as unknown as Name };
  else if ('materialized' in node) yield { what: 'common table', name: node as unknown as Name };
  for (const part of Object.values(node)) yield* mentionsIn(part);
}
