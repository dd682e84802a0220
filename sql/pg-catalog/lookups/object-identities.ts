/**
 * Maps an object address, as used in `pg_depend`, to the object's kind and name. Used by `pg_identify_object` and
 * related functions.
 */
import type { RelationDescriptor, TypeDescriptor } from '../../catalog/descriptors.ts';
import { columnsByName, typeOf } from '../../catalog/descriptors.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { inputTypes } from '../../catalog/routines/routines.ts';
import { functionWithOid } from '../../catalog/system/function-rows.ts';
import { CLASS, classOf } from '../../catalog/system/oids.ts';
import {
  accessMethodRows,
  languageRows,
  tablespaceRows,
} from '../../catalog/system/built-in-rows.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { definitionOf, kindOf } from '../../catalog/tables/table-kinds.ts';
import { SYSTEM_COLLATIONS } from '../../catalog/types/collations.ts';
import { writtenType } from '../../catalog/types/type-names.ts';
import { notSupported } from '../../errors/sql-error.ts';
import type { ObjectAddress, ObjectIdentity } from '../../functions/catalog-lookups.ts';
import { fullName } from '../../parser/names/relation-names.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import type { ObjectNames } from '../../types/format-context.ts';
import type { SqlType } from '../../types/sql-type.ts';
import {
  REGCLASS,
  REGCOLLATION,
  REGCONFIG,
  REGDICTIONARY,
  REGOPERATOR,
  REGPROCEDURE,
  REGTYPE,
  typeOid,
} from '../../types/sql-type.ts';
import { catalogNameOf, displayName, typeOfOid } from '../../types/type-registry.ts';
import { userTypeName, namedPart } from '../../types/user-types.ts';
import { policiesOf } from '../../objects/policy/introspection.ts';
import { databaseRows } from '../rows/server-rows.ts';
import { columnGroupWith } from '../deparse/statistics-texts.ts';
import type { Relation, SchemaSnapshot } from '../schema-snapshot.ts';
import { indexesOf } from '../table-parts.ts';
import { functionNameOf, userFunction } from './routine-lookups.ts';

interface Named {
  readonly oid: number | undefined;
  readonly name: string;
}

interface Kind<T> {
  readonly kind: string;
  readonly catalog: number;
  readonly all: (of: T) => readonly Named[];
}

function namedRows(rows: Iterable<SystemRow>, column: string): Named[] {
  return Array.from(rows, (row) => ({ oid: row.oid as number, name: row[column] as string }));
}

/** Kinds of objects that do not belong to a schema. */
export const GLOBAL_KINDS: readonly Kind<SchemaSnapshot>[] = [
  { kind: 'schema', catalog: CLASS.schema, all: ({ schemas }) => schemas },
  { kind: 'role', catalog: CLASS.role, all: ({ roles }) => roles.roles },
  { kind: 'extension', catalog: CLASS.extension, all: ({ extensions }) => extensions },
  {
    kind: 'database',
    catalog: CLASS.database,
    all: ({ roles }) => namedRows(databaseRows(roles), 'datname'),
  },
  {
    kind: 'tablespace',
    catalog: CLASS.tablespace,
    all: () => namedRows(tablespaceRows(), 'spcname'),
  },
  { kind: 'language', catalog: CLASS.language, all: () => namedRows(languageRows(), 'lanname') },
  {
    kind: 'access method',
    catalog: CLASS.accessMethod,
    all: () => namedRows(accessMethodRows(), 'amname'),
  },
];

/** Kinds of objects that belong to a relation and are named within it. */
export const PART_KINDS: readonly (Kind<Relation> & { readonly word: string })[] = [
  {
    kind: 'table constraint',
    word: 'constraint',
    catalog: CLASS.constraint,
    all: (of) => {
      if (of.kind !== 'table') return [];
      const keys = indexesOf(of).filter(({ isConstraint }) => isConstraint);
      const others = [...of.checks, ...of.foreignKeys].map(({ oid, name }) => ({ oid, name }));
      const triggers = (of.triggers ?? []).map(({ constraint, name }) => ({
        oid: constraint?.oid,
        name,
      }));
      return [
        ...keys.map(({ constraintOid: oid, name }) => ({ oid, name })),
        ...others,
        ...triggers,
      ];
    },
  },
  {
    kind: 'policy',
    word: 'policy',
    catalog: CLASS.policy,
    all: (of) =>
      of.kind === 'table' ? policiesOf(of).map(({ oid, name }) => ({ oid, name })) : [],
  },
  {
    kind: 'trigger',
    word: 'trigger',
    catalog: CLASS.trigger,
    all: (of) => (of.kind === 'table' || of.kind === 'view' ? (of.triggers ?? []) : []),
  },
  {
    kind: 'rule',
    word: 'rule',
    catalog: CLASS.rule,
    all: (of) => {
      const view = of.kind === 'index' ? undefined : definitionOf(of);
      return view === undefined ? [] : [{ oid: view.ruleOid, name: '_RETURN' }];
    },
  },
];

/** Returns the identity of the object at an address, or undefined if no such object exists. */
export function identify(
  schema: SchemaSnapshot,
  shown: ObjectNames,
  address: ObjectAddress,
): ObjectIdentity | undefined {
  const { catalog, object, column } = address;
  switch (catalog) {
    case CLASS.relation: {
      const composite = schema.composite(object);
      if (composite !== undefined) return ofComposite(shown, composite, column);
      const relation = schema.relation(object);
      if (relation === undefined || column === 0) return relation && ofRelation(shown, relation);
      if (relation.kind === 'index') return undefined;
      const found = columnsByName(relation)[column - 1];
      return found && ofColumn(shown, relation, found.name);
    }
    case CLASS.default: {
      const found = schema.default(object);
      if (found === undefined) return undefined;
      const { identity, names, description } = ofColumn(shown, found.table, found.column.name);
      return {
        ...UNNAMED,
        kind: 'default value',
        identity: `for ${identity}`,
        names,
        description: `default value for ${description}`,
      };
    }
    case CLASS.type: {
      const type = schema.type(object) ?? typeOfOid(object);
      return type && ofType(shown, type);
    }
    case CLASS.function:
      return ofFunction(schema, shown, object);
    case CLASS.operator:
    case CLASS.cast: {
      const found = schema.descriptor(object);
      const isThat = found?.kind === 'routine' && classOf(found) === catalog;
      return isThat
        ? ofOperatorOrCast(
            shown,
            found,
            inputTypes(found).map((type) => schema.currentType(type)),
          )
        : undefined;
    }
    case CLASS.collation:
      return ofCollation(schema, shown, object);
    case CLASS.configuration:
    case CLASS.dictionary: {
      const found = schema.searchObjects.find(
        (each) => each.id === object && classOf(each) === catalog,
      );
      const { oid } = catalog === CLASS.configuration ? REGCONFIG : REGDICTIONARY;
      return found && inSchema(found.kind, found, shown.nameOf(oid, object));
    }
    case CLASS.statistics: {
      const found = columnGroupWith(schema.tables, object);
      if (found === undefined) return undefined;
      const place = { schema: found.table.schema, name: found.group.name };
      // The object is in the schema of its table, so it needs qualifying if the table does.
      const isQualified = shown.nameOf(REGCLASS.oid, found.table.id) === fullName(found.table);
      return inSchema(
        'statistics object',
        place,
        isQualified ? fullName(place) : quoteIdentifier(place.name),
      );
    }
    case CLASS.defaultAcl:
      throw notSupported('object addresses of default privileges are not supported');
    default:
      return (
        ofGlobal(schema, address) ??
        ofPart(schema, shown, address) ??
        ofDomainCheck(schema, address)
      );
  }
}

const UNNAMED = { schema: undefined, name: undefined, args: [] } as const;

function inSchema(
  kind: string,
  { schema, name }: { readonly schema: string; readonly name: string },
  shown: string,
): ObjectIdentity {
  const names = [schema, name];
  const identity = names.map(quoteIdentifier).join('.');
  return { kind, schema, name, identity, names, args: [], description: `${kind} ${shown}` };
}

function ofRelation(shown: ObjectNames, relation: Relation): ObjectIdentity {
  return inSchema(
    relation.kind === 'index' ? 'index' : kindOf(relation),
    relation,
    shown.nameOf(REGCLASS.oid, relation.id),
  );
}

function ofComposite(
  shown: ObjectNames,
  type: TypeDescriptor,
  column: number,
): ObjectIdentity | undefined {
  const whole = inSchema('composite type', type, shown.nameOf(REGCLASS.oid, type.id));
  const found = type.attributes?.[column - 1];
  return column === 0 ? whole : found && columnIn(whole, found.name);
}

function ofDomainCheck(
  schema: SchemaSnapshot,
  { catalog, object }: ObjectAddress,
): ObjectIdentity | undefined {
  const found = catalog === CLASS.constraint ? schema.domainCheck(object) : undefined;
  if (found === undefined) return undefined;
  const { name } = found.check;
  const domain = writtenType(typeOf(found.type));
  return {
    kind: 'domain constraint',
    schema: found.type.schema,
    name: undefined,
    identity: `${quoteIdentifier(name)} on ${domain}`,
    names: [domain],
    args: [name],
    description: `constraint ${name}`,
  };
}

function ofColumn(shown: ObjectNames, relation: RelationDescriptor, name: string): ObjectIdentity {
  return columnIn(ofRelation(shown, relation), name);
}

function columnIn(whole: ObjectIdentity, name: string): ObjectIdentity {
  return {
    ...whole,
    kind: `${whole.kind} column`,
    identity: `${whole.identity}.${quoteIdentifier(name)}`,
    names: [...whole.names, name],
    description: `column ${name} of ${whole.description}`,
  };
}

function ofType(shown: ObjectNames, type: SqlType): ObjectIdentity {
  const place = {
    schema: userTypeName(namedPart(type))?.schema ?? 'pg_catalog',
    name: catalogNameOf(type),
  };
  const identity = fullTypeName(type);
  return {
    ...inSchema('type', place, shown.nameOf(REGTYPE.oid, typeOid(type))),
    identity,
    names: [identity],
  };
}

/** Returns a schema-qualified type name. Types with an SQL-standard name, such as `integer`, are not qualified. */
function fullTypeName(type: SqlType): string {
  if (userTypeName(type) !== undefined) return writtenType(type);
  if (type.name === 'array' && type.element !== undefined) return `${fullTypeName(type.element)}[]`;
  const name = displayName(type);
  const isWord =
    type.name !== 'char' &&
    (name !== catalogNameOf(type) || ['numeric', 'interval'].includes(name));
  return isWord ? name : `pg_catalog.${name}`;
}

function ofFunction(
  schema: SchemaSnapshot,
  shown: ObjectNames,
  oid: number,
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

/** Returns the identity of a user-defined operator or cast. */
function ofOperatorOrCast(
  shown: ObjectNames,
  routine: RoutineDescriptor,
  types: readonly SqlType[],
): ObjectIdentity {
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

function ofCollation(
  schema: SchemaSnapshot,
  shown: ObjectNames,
  oid: number,
): ObjectIdentity | undefined {
  const found =
    schema.collations.find(({ id }) => id === oid) ??
    [...SYSTEM_COLLATIONS.values()].find((each) => each.oid === oid);
  return found && inSchema('collation', found, shown.nameOf(REGCOLLATION.oid, oid));
}

function ofGlobal(
  schema: SchemaSnapshot,
  { catalog, object }: ObjectAddress,
): ObjectIdentity | undefined {
  const of = GLOBAL_KINDS.find((each) => each.catalog === catalog);
  const name = of?.all(schema).find(({ oid }) => oid === object)?.name;
  if (of === undefined || name === undefined) return undefined;
  const { kind } = of;
  return {
    ...UNNAMED,
    kind,
    name,
    identity: quoteIdentifier(name),
    names: [name],
    description: `${kind} ${name}`,
  };
}

function ofPart(
  schema: SchemaSnapshot,
  shown: ObjectNames,
  { catalog, object }: ObjectAddress,
): ObjectIdentity | undefined {
  const of = PART_KINDS.find((each) => each.catalog === catalog);
  if (of === undefined) return undefined;
  for (const relation of schema.withoutIndexes) {
    const name = of.all(relation).find(({ oid }) => oid === object)?.name;
    if (name === undefined) continue;
    const whole = ofRelation(shown, relation);
    return {
      ...UNNAMED,
      kind: of.kind,
      schema: catalog === CLASS.constraint ? relation.schema : undefined,
      identity: `${quoteIdentifier(name)} on ${whole.identity}`,
      names: [...whole.names, name],
      description: `${of.word} ${name} on ${whole.description}`,
    };
  }
  return undefined;
}
