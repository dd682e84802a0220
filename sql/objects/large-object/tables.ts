/** Finds and creates the hidden tables of large objects. A database gets them with its first large object. */
import { must } from '../../../base/assert.ts';
import type { KvTxn, LockOptions } from '../../../base/kv/kv-txn.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { Descriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import type { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import {
  LARGE_OBJECT_SCHEMA,
  LARGE_OBJECT_TABLES,
  hiddenName,
} from '../../catalog/tables/large-object-tables.ts';
import { TableBuilder, ascending } from '../../catalog/tables/table-builder.ts';
import type { ObjectIds } from '../../ddl/object-ids.ts';
import { codecOf, type TableCodec } from '../../exec/tables/table-codec.ts';
import { columnOfText } from '../../types/column-text.ts';

export type LargeObjectTables = Readonly<Record<keyof typeof LARGE_OBJECT_TABLES, TableCodec>>;

const DEFINITIONS = Object.values(LARGE_OBJECT_TABLES);
const PATH = [LARGE_OBJECT_SCHEMA];

export function largeObjectTablesOf(all: readonly TableDescriptor[]): LargeObjectTables {
  const of = (part: keyof LargeObjectTables): TableCodec =>
    codecOf(must(all.find(({ name }) => name === LARGE_OBJECT_TABLES[part].name)));
  return {
    objects: of('objects'),
    roles: of('roles'),
    comments: of('comments'),
    pages: of('pages'),
  };
}

/** Looks the tables up as a query would, usually in the node's cache. */
export function findTables(catalog: TxnCatalog): Steps<LargeObjectTables | undefined> {
  return lookUp((name) => catalog.inPath(PATH, name));
}

/** Looks the tables up within the transaction, so that their absence joins the read set. */
export function findTablesInTxn(catalog: TxnCatalog): Steps<LargeObjectTables | undefined> {
  return lookUp(function* (name): Steps<Descriptor | undefined> {
    const entry = yield* catalog.nameInTxn(LARGE_OBJECT_SCHEMA, name);
    return entry && (yield* catalog.descriptorInTxn(entry.id));
  });
}

function* lookUp(
  find: (name: string) => Steps<Descriptor | undefined>,
): Steps<LargeObjectTables | undefined> {
  const all: TableDescriptor[] = [];
  for (const { name } of DEFINITIONS) {
    const found = yield* find(hiddenName(name));
    if (found?.kind !== 'table') return undefined;
    all.push(found);
  }
  return largeObjectTablesOf(all);
}

/** Creates the tables, unless they exist. Concurrent callers wait for each other. */
export function* createTables(
  catalog: TxnCatalog,
  txn: KvTxn,
  objectIds: ObjectIds,
  lock: LockOptions,
): Steps<void> {
  const key = catalog.keys.name(LARGE_OBJECT_SCHEMA, hiddenName(LARGE_OBJECT_TABLES.objects.name));
  const [existing] = yield* wait(txn.lock([key], undefined, lock));
  if (existing?.value !== undefined) return;
  const first = yield* wait(objectIds.reserve(DEFINITIONS.length));
  for (const [i, { name, columns, keyLength }] of DEFINITIONS.entries()) {
    const builder = TableBuilder.create(first + i, LARGE_OBJECT_SCHEMA, name);
    const added = columns.split(' ').map((column) => builder.addColumn(columnOfText(column)));
    builder.setPrimaryKey(
      `${name}_pkey`,
      added.slice(0, keyLength).map(({ id }) => ascending(id)),
      true,
    );
    builder.primary = { ...builder.primary, isConstraint: false };
    const table: TableDescriptor = { ...builder.finish(), storesLargeObjects: true };
    const { id, version } = table;
    yield* wait(txn.bumpFence({ tableId: id, version, keepsReads: false }, lock));
    yield* catalog.write(table);
    yield* catalog.writeName(LARGE_OBJECT_SCHEMA, hiddenName(name), { kind: 'table', id });
  }
}
