/** Collects the comments set by COMMENT ON, in the form in which `pg_description` lists them. */
import type { Descriptor } from '../catalog/descriptors.ts';
import { isOwnable } from '../catalog/descriptors.ts';
import type { CatalogComment, SchemaEntry } from '../catalog/store/catalog-entries.ts';
import { classOf, CLASS, SHARED_CLASSES } from '../catalog/system/oids.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import type { AddComment, IntrospectedKinds } from './introspection.ts';
import { introspectionsOf } from './introspection.ts';
import type { SchemaSnapshot } from './schema-snapshot.ts';

export interface ObjectComment {
  /** OID of the system catalog that contains the object. */
  readonly catalog: number;
  readonly object: number;
  /** Column number, or 0 for a comment on the object itself. */
  readonly column: number;
  readonly text: string;
}

function collected(visit: (add: AddComment) => void): ObjectComment[] {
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
export function commentsIn(kinds: IntrospectedKinds, of: Descriptor): readonly ObjectComment[] {
  if (!isOwnable(of)) return [];
  return collected((add) => {
    add(classOf(of), of.id, of.comment);
    for (const each of introspectionsOf(kinds)) if ('comments' in each) each.comments(of, add);
  });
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
