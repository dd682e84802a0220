/** Collects the parts of a `pg_catalog` table from all kinds of objects. */
import { accessMethodRows, languageRows, tablespaceRows } from '../catalog/system/built-in-rows.ts';
import { builtInRangeRows } from '../catalog/system/range-rows.ts';
import {
  builtInTypeRows,
  castRows,
  collationRows,
  operatorClassRows,
  operatorFamilyRows,
} from '../catalog/system/type-rows.ts';
import { commentsIn, descriptionRows, sharedDescriptionRows } from './comments.ts';
import { functionRows } from './deparse/function-texts.ts';
import type { Introspection } from './introspection.ts';
import { introspectionsOf } from './introspection.ts';
import type { RowSource, TablePart } from './row-sources.ts';
import {
  ofNonRelations,
  ofRelations,
  ofRoles,
  ofRoutines,
  ofServer,
  ofTypes,
} from './row-sources.ts';
import {
  otherDependencyRows,
  relationDependencyRows,
  routineDependencyRows,
  typeDependencyRows,
} from './rows/dependency-rows.ts';
import {
  otherClassRows,
  otherFamilyRows,
  extensionMethodRows,
} from './rows/operator-class-rows.ts';
import { databaseRows } from './rows/server-rows.ts';
import type { SchemaSnapshot } from './schema-snapshot.ts';

/** The rows of built-in objects, and the rows that all kinds have. A table that no kind fills either is empty. */
const COMMON_ROWS: Introspection['rows'] = {
  pg_am: [ofServer(accessMethodRows), ofNonRelations(extensionMethodRows)],
  pg_cast: [ofServer(castRows)],
  pg_collation: [ofServer(collationRows)],
  pg_database: [ofRoles(databaseRows)],
  pg_depend: [
    ofRelations(relationDependencyRows),
    ofTypes(typeDependencyRows),
    ofRoutines(routineDependencyRows),
    ofNonRelations(otherDependencyRows),
  ],
  pg_description: [
    {
      perObject: ({ kinds }, of) => ({
        origin: of,
        inputs: [],
        rows: () => descriptionRows(commentsIn(kinds, of)),
      }),
    },
    ofNonRelations(({ nonRelations }) => descriptionRows(nonRelations.comments)),
  ],
  pg_language: [ofServer(languageRows)],
  pg_opclass: [ofServer(operatorClassRows), ofNonRelations(otherClassRows)],
  pg_opfamily: [ofServer(operatorFamilyRows), ofNonRelations(otherFamilyRows)],
  pg_proc: [ofRoles(functionRows)],
  pg_range: [ofServer(builtInRangeRows)],
  pg_shdescription: [ofNonRelations(sharedDescriptionRows)],
  pg_tablespace: [ofServer(tablespaceRows)],
  pg_type: [ofRoles(builtInTypeRows)],
};

/**
 * Yields the parts of a system table that may differ from those in the snapshot `since`, or all parts if that is
 * undefined. Each comes with its id, which is the object's id, or a negative number for a shared part. The part of a
 * dropped object is undefined. Objects with an id below `firstId` are left out.
 */
export function* changedParts(
  table: string,
  schema: SchemaSnapshot,
  since: SchemaSnapshot | undefined,
  firstId: number,
): Iterable<readonly [number, TablePart | undefined]> {
  const sources = sourcesOf(table, schema);
  const shared = sources.flatMap((each) => ('shared' in each ? each.shared(schema) : []));
  for (const [i, origin] of [...new Set(shared.map((part) => part.origin))].entries())
    yield [-1 - i, joined(shared.filter((part) => part.origin === origin))];
  const perObject = sources.filter((each) => 'perObject' in each);
  if (perObject.length === 0) return;
  for (const id of schema.idsAffectedSince(since)) {
    if (id < firstId) continue;
    const of = schema.descriptor(id);
    yield [id, of && joined(perObject.flatMap((each) => each.perObject(schema, of) ?? []))];
  }
}

export function partOfObject(
  table: string,
  schema: SchemaSnapshot,
  id: number,
): TablePart | undefined {
  const of = schema.descriptor(id);
  const sources = sourcesOf(table, schema).filter((each) => 'perObject' in each);
  return of && joined(sources.flatMap((each) => each.perObject(schema, of) ?? []));
}

function sourcesOf(table: string, { kinds }: SchemaSnapshot): RowSource[] {
  const all = [...introspectionsOf(kinds).map(({ rows }) => rows), COMMON_ROWS];
  return all.flatMap((rows) => rows[table] ?? []);
}

/** Combines the parts of several kinds, because a table caches only one part per object and per origin. */
function joined(parts: readonly TablePart[]): TablePart | undefined {
  const [first] = parts;
  if (first === undefined || parts.length === 1) return first;
  return {
    origin: first.origin,
    inputs: parts.flatMap(({ origin, inputs }) => [origin, ...inputs]),
    rows: () => parts.flatMap(({ rows }) => [...rows()]),
  };
}
