/** The usual ways for a kind to convert between the address of an object and its names. */
import { must } from '../../base/assert.ts';
import type { RelationDescriptor } from '../catalog/descriptors.ts';
import { CLASS } from '../catalog/system/oids.ts';
import { kindOf } from '../catalog/tables/table-kinds.ts';
import { writtenType } from '../catalog/types/type-names.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { ObjectIdentity } from '../functions/catalog-lookups.ts';
import { quoteIdentifier } from '../parser/print/print.ts';
import type { ObjectNames } from '../types/format-context.ts';
import type { SqlType } from '../types/sql-type.ts';
import { REGCLASS } from '../types/sql-type.ts';
import { catalogNameOf, displayName } from '../types/type-registry.ts';
import { userTypeName } from '../types/user-types.ts';
import type { FindAddress, Identify, ObjectNaming } from './introspection.ts';
import type { Relation, SchemaSnapshot } from './schema-snapshot.ts';
import type { SqlState } from '../errors/sqlstate.ts';

interface Named {
  readonly oid?: number | undefined;
  readonly name: string;
}

/** Names the objects of a kind that belongs to no schema. `missing` is the SQLSTATE for an unknown name. */
export function globalNaming(
  kind: string,
  catalog: number,
  all: (schema: SchemaSnapshot) => readonly Named[],
  missing: SqlState = SQLSTATE.UNDEFINED_OBJECT,
): ObjectNaming {
  const identify: Identify = (schema, _shown, { object }) => {
    const name = all(schema).find(({ oid }) => oid === object)?.name;
    if (name === undefined) return undefined;
    const identity = quoteIdentifier(name);
    return { ...UNNAMED, kind, name, identity, names: [name], description: `${kind} ${name}` };
  };
  const find: FindAddress = (schema, _known, { names }) => {
    const wanted = onlyName(names);
    const object = all(schema).find(({ name }) => name === wanted)?.oid;
    if (object !== undefined) return { catalog, object, column: 0 };
    throw new SqlError(missing, `${kind} "${wanted}" does not exist`);
  };
  return { identities: { [catalog]: identify }, addresses: { [kind]: find } };
}

/** Names the objects of a kind that belongs to a relation, and is named within it. Messages call them `word`. */
export function partNaming(
  kind: string,
  catalog: number,
  all: (relation: RelationDescriptor) => readonly Named[],
  word = kind,
): ObjectNaming {
  const identify: Identify = (schema, shown, { object }) => {
    for (const relation of schema.withoutIndexes) {
      const name = all(relation).find(({ oid }) => oid === object)?.name;
      if (name === undefined) continue;
      const whole = relationIdentity(shown, relation);
      return {
        ...UNNAMED,
        kind,
        schema: catalog === CLASS.constraint ? relation.schema : undefined,
        identity: `${quoteIdentifier(name)} on ${whole.identity}`,
        names: [...whole.names, name],
        description: `${word} ${name} on ${whole.description}`,
      };
    }
    return undefined;
  };
  const find: FindAddress = (schema, known, { names }) => {
    const [relation, name] = relationAndPart(schema, known, names);
    const parts = relation.kind === 'index' ? [] : all(relation);
    const object = parts.find((each) => each.name === name)?.oid;
    if (object !== undefined) return { catalog, object, column: 0 };
    const message = `${word} "${name}" for table "${relation.name}" does not exist`;
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
  };
  return { identities: { [catalog]: identify }, addresses: { [kind]: find } };
}

export const UNNAMED = { schema: undefined, name: undefined, args: [] } as const;

export function inSchema(
  kind: string,
  { schema, name }: { readonly schema: string; readonly name: string },
  shown: string,
): ObjectIdentity {
  const names = [schema, name];
  const identity = names.map(quoteIdentifier).join('.');
  return { kind, schema, name, identity, names, args: [], description: `${kind} ${shown}` };
}

export function relationIdentity(shown: ObjectNames, relation: Relation): ObjectIdentity {
  return inSchema(
    relation.kind === 'index' ? 'index' : kindOf(relation),
    relation,
    shown.nameOf(REGCLASS.oid, relation.id),
  );
}

export function columnIn(whole: ObjectIdentity, name: string): ObjectIdentity {
  return {
    ...whole,
    kind: `${whole.kind} column`,
    identity: `${whole.identity}.${quoteIdentifier(name)}`,
    names: [...whole.names, name],
    description: `column ${name} of ${whole.description}`,
  };
}

/** Returns a schema-qualified type name. Types with an SQL-standard name, such as `integer`, are not qualified. */
export function fullTypeName(type: SqlType): string {
  if (userTypeName(type) !== undefined) return writtenType(type);
  if (type.name === 'array' && type.element !== undefined) return `${fullTypeName(type.element)}[]`;
  const name = displayName(type);
  const isWord =
    type.name !== 'char' &&
    (name !== catalogNameOf(type) || ['numeric', 'interval'].includes(name));
  return isWord ? name : `pg_catalog.${name}`;
}

export function relationWithNames(
  schema: SchemaSnapshot,
  known: ObjectNames,
  names: readonly string[],
): Relation {
  const relation = schema.relation(known.oidOf(REGCLASS.oid, joinedNames(names)));
  if (relation !== undefined) return relation;
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${names.at(-1) ?? ''}" is a composite type`);
}

/** Resolves all names but the last to a relation, and returns it with the last name. */
export function relationAndPart(
  schema: SchemaSnapshot,
  known: ObjectNames,
  names: readonly string[],
): readonly [Relation, string] {
  if (names.length < 2) throw wrongNameCount('at least 2');
  return [relationWithNames(schema, known, names.slice(0, -1)), must(names.at(-1))];
}

export function onlyName(names: readonly string[]): string {
  if (names.length > 1) throw wrongNameCount('exactly 1');
  return must(names[0]);
}

export function joinedNames(names: readonly string[]): string {
  return names.map(quoteIdentifier).join('.');
}

export function wrongNameCount(wanted: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, `name list length must be ${wanted}`);
}
