/** Collects the comments set by COMMENT ON, in the form in which `pg_description` lists them. */
import type {
  Descriptor,
  RelationDescriptor,
  TableDescriptor,
  TypeDescriptor,
} from '../catalog/descriptors.ts';
import { asRelation } from '../catalog/descriptors.ts';
import { isSearchObject } from '../catalog/types/search-objects.ts';
import type { CatalogComment, SchemaEntry } from '../catalog/store/txn-catalog.ts';
import { classOf, CLASS, SHARED_CLASSES } from '../catalog/system/oids.ts';
import { policiesOf } from '../objects/policy/introspection.ts';
import type { SchemaSnapshot } from './schema-snapshot.ts';
import { columnNumbers, indexesOf } from './table-parts.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';

export interface ObjectComment {
  /** OID of the system catalog that contains the object. */
  readonly catalog: number;
  readonly object: number;
  /** Column number, or 0 for a comment on the object itself. */
  readonly column: number;
  readonly text: string;
}

type Add = (
  catalog: number,
  object: number | undefined,
  text: string | undefined,
  column?: number,
) => void;

function collected(visit: (add: Add) => void): ObjectComment[] {
  const found: ObjectComment[] = [];
  visit((catalog, object = 0, text, column = 0) => {
    if (text !== undefined) found.push({ catalog, object, column, text });
  });
  return found;
}

/** Returns the comments on schemas and on the other objects that have no descriptor. */
export function listedComments(
  schemas: readonly SchemaEntry[],
  others: readonly CatalogComment[],
): readonly ObjectComment[] {
  return collected((add) => {
    for (const { oid, comment } of schemas) add(CLASS.schema, oid, comment);
    for (const { catalog, object, text } of others) add(catalog, object, text);
  });
}

/** Returns the comments on an object and on its parts. */
export function commentsIn(of: Descriptor): readonly ObjectComment[] {
  return collected((add) => {
    const relation = asRelation(of);
    if (relation !== undefined) addRelation(relation, add);
    else if (of.kind === 'type') addType(of, add);
    else if (of.kind === 'collation') add(CLASS.collation, of.id, of.comment);
    else if (of.kind === 'routine' || isSearchObject(of)) add(classOf(of), of.id, of.comment);
  });
}

function addRelation(relation: RelationDescriptor, add: Add): void {
  add(CLASS.relation, relation.id, relation.comment);
  if (relation.kind === 'sequence') return;
  if (relation.kind === 'table') addPartsOf(relation, add);
  else {
    for (const [i, { comment }] of relation.columns.entries())
      add(CLASS.relation, relation.id, comment, i + 1);
  }
  for (const trigger of relation.triggers ?? []) {
    add(CLASS.trigger, trigger.oid, trigger.comment);
    add(CLASS.constraint, trigger.constraint?.oid, trigger.constraintComment);
  }
}

function addType({ id, comment, domain, attributes = [] }: TypeDescriptor, add: Add): void {
  add(CLASS.type, id, comment);
  for (const [i, each] of attributes.entries()) add(CLASS.relation, id, each.comment, i + 1);
  for (const each of domain?.checks ?? []) add(CLASS.constraint, each.oid, each.comment);
}

function addPartsOf(table: TableDescriptor, add: Add): void {
  const numbers = columnNumbers(table);
  for (const column of table.columns) {
    add(CLASS.relation, table.id, column.comment, numbers.get(column.id));
  }
  for (const index of indexesOf(table)) {
    add(CLASS.relation, index.oid, index.comment);
    add(CLASS.constraint, index.constraintOid, index.constraintComment);
  }
  for (const { oid, comment } of [...table.checks, ...table.foreignKeys]) {
    add(CLASS.constraint, oid, comment);
  }
  for (const { oid, comment } of table.traits?.columnGroups ?? [])
    add(CLASS.statistics, oid, comment);
  for (const { oid, comment } of policiesOf(table)) add(CLASS.policy, oid, comment);
}

export function descriptionRows(comments: readonly ObjectComment[]): Iterable<SystemRow> {
  const own = comments.filter(({ catalog }) => !SHARED_CLASSES.has(catalog));
  return own.map(({ catalog, object, column, text }) => ({
    classoid: catalog,
    objoid: object,
    objsubid: column,
    description: text,
  }));
}

export function sharedDescriptionRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  const shared = schema.nonRelations.comments.filter(({ catalog }) => SHARED_CLASSES.has(catalog));
  return shared.map(({ catalog, object, text }) => ({
    classoid: catalog,
    objoid: object,
    description: text,
  }));
}
