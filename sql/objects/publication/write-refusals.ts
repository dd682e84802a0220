/**
 * Updates the `writeRefusals` of tables at the end of a schema statement (sql/catalog/tables/replica-identity.ts). Only
 * a table whose refusals change is written, so publishing a table with a key does not wait for its writers.
 *
 * A change to a table reads the publications, and a change to a publication reads its tables. Two concurrent statements
 * therefore conflict unless one of them sees the other.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Descriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import type { PublicationDescriptor } from '../../catalog/publications.ts';
import { NO_SCHEMA } from '../../catalog/publications.ts';
import {
  hasWriteRefusals,
  REFUSABLE_OPERATIONS,
  writeRefusalsOf,
} from '../../catalog/tables/replica-identity.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { changeTable, descendantsOf } from '../table/partitions/inheritance-links.ts';

/** Records that a table or publication has changed. `before` is kept only for the statement's first change. */
export function noteRepublished(
  { ports: { republished } }: SchemaEditor,
  id: number,
  before: Descriptor | undefined,
): void {
  republished.getOrInsert(id, before);
}

export function* updateWriteRefusals(editor: SchemaEditor): Steps<void> {
  const { catalog, republished } = editor.ports;
  if (republished.size === 0) return;
  const publications = yield* catalog.scans.descriptorsIn(NO_SCHEMA, 'publication');
  const tables = new Map<number, TableDescriptor>();
  for (const [id, before] of republished) {
    const now = yield* catalog.descriptorInTxn(id);
    const isOfPublication = (now ?? before)?.kind === 'publication';
    const affected = isOfPublication
      ? yield* tablesAffected(editor, asPublication(before), asPublication(now))
      : [now];
    for (const table of affected) {
      if (table?.kind !== 'table' || tables.has(table.id)) continue;
      const hasBelow = isPartitioned(table) && (isOfPublication || publications.length > 0);
      for (const each of [table, ...(hasBelow ? yield* descendantsOf(editor, table) : [])])
        tables.set(each.id, each);
    }
  }
  republished.clear();
  for (const table of tables.values()) {
    yield* editor.ports.yieldIfDue();
    const ancestors = new Map<number, Descriptor | undefined>();
    for (const { parentId } of table.family?.places ?? [])
      ancestors.set(parentId, yield* catalog.descriptorInTxn(parentId));
    const writeRefusals = writeRefusalsOf(table, publications, (id) => ancestors.get(id));
    if (!hasWriteRefusals(table, writeRefusals))
      yield* changeTable(editor, table.id, (builder) => builder.setTraits({ writeRefusals }));
  }
}

function asPublication(found: Descriptor | undefined): PublicationDescriptor | undefined {
  return found?.kind === 'publication' ? found : undefined;
}

/** Returns the tables whose refusals may differ between two versions of a publication, without their partitions. */
function* tablesAffected(
  { catalog }: SchemaEditor,
  before: PublicationDescriptor | undefined,
  after: PublicationDescriptor | undefined,
): Steps<readonly (Descriptor | undefined)[]> {
  const refusable = ({ operations }: PublicationDescriptor): string[] =>
    REFUSABLE_OPERATIONS.filter((each) => operations.includes(each));
  const versions = [before, after].flatMap((each) =>
    each !== undefined && refusable(each).length > 0 ? each : [],
  );
  const [one, other] = versions.map((each) => [refusable(each), each.isViaRoot].join());
  const hasSameOptions = one === other;
  if (!hasSameOptions && versions.some((each) => each.isForAllTables))
    return yield* catalog.scans.all();
  // An entry is never changed. It is replaced by one with another OID.
  const changed = <T extends { readonly oid: number }>(lists: readonly (readonly T[])[]): T[] => {
    const entries = new Map<number, T>();
    for (const entry of lists.flat())
      if (!(hasSameOptions && entries.delete(entry.oid))) entries.set(entry.oid, entry);
    return [...entries.values()];
  };
  const found: (Descriptor | undefined)[] = [];
  for (const { tableId } of changed(versions.map(({ tables }) => tables)))
    found.push(yield* catalog.descriptorInTxn(tableId));
  for (const { name } of changed(versions.map(({ schemas }) => schemas)))
    for (const table of yield* catalog.scans.descriptorsIn(name, 'table')) found.push(table);
  return found;
}
