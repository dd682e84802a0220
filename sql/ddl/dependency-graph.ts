/**
 * The stored dependency graph. It is an index over the descriptors: the edges that a descriptor declares (`references`)
 * are stored under the id at their far end, in the transaction that writes the descriptor. So an object's edges are
 * those of its own descriptor plus one range of keys. Temporary objects and open tables are in memory, and need no
 * index.
 */
import { must } from '../../base/assert.ts';
import type { KvTxn } from '../../base/kv/kv-txn.ts';
import type { Key } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import type { DatabaseKeys } from '../catalog/store/catalog-keys.ts';
import type { Address, Dependency } from '../catalog/dependencies.ts';
import {
  decodeDependencies,
  encodeDependencies,
  isSameAddress,
  otherEnd,
} from '../catalog/dependencies.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import { rejectTemporaryDependency } from '../catalog/temporary/temporary-checks.ts';
import { isTemporaryId } from '../catalog/temporary/temporary-ids.ts';
import type { TxnCatalog } from '../catalog/store/txn-catalog.ts';
import { rowsIn } from '../catalog/store/catalog-reads.ts';
import { internalError } from '../errors/sql-error.ts';
import type { SchemaEditor } from './schema-editor.ts';
import type { CatalogObject, ObjectKinds } from './object-kind.ts';
import { referencesOf } from './object-kind.ts';

/** Returns the keys and values that a descriptor contributes to the graph, except for edges with `skipped` ids. */
export function graphRowsOf(
  kinds: ObjectKinds,
  keys: DatabaseKeys,
  descriptor: Descriptor | undefined,
  skipped?: ReadonlySet<number>,
): Map<Key, string> {
  const rows = new Map<Key, string>();
  if (descriptor === undefined) return rows;
  const { id } = descriptor;
  for (const [other, shared] of edgesByOtherEnd(kinds, descriptor)) {
    if (skipped?.has(other) !== true)
      rows.set(keys.dependency(other, id), encodeDependencies(shared));
  }
  return rows;
}

/** A write needs the edges of the previous version again, and those of the new one several times. */
const grouped = new WeakMap<Descriptor, ReadonlyMap<number, readonly Dependency[]>>();

function edgesByOtherEnd(
  kinds: ObjectKinds,
  descriptor: Descriptor,
): ReadonlyMap<number, readonly Dependency[]> {
  const known = grouped.get(descriptor);
  if (known !== undefined) return known;
  const byOther = new Map<number, Dependency[]>();
  referencesOf(kinds, descriptor).forEach((edge) => {
    const other = otherEnd(edge, descriptor.id);
    if (other === descriptor.id) return;
    byOther.getOrInsert(other, []).push(edge);
  });
  grouped.set(descriptor, byOther);
  return byOther;
}

/** Returns the ids with which two versions of a descriptor have the same edges, so that these need no encoding. */
function unchangedEnds(kinds: ObjectKinds, before: Descriptor, after: Descriptor): Set<number> {
  const had = edgesByOtherEnd(kinds, before);
  const isSame = (a: Dependency, b: Dependency | undefined): boolean =>
    a.type === b?.type && isSameAddress(a.from, b.from) && isSameAddress(a.to, b.to);
  const ids = new Set<number>();
  for (const [other, edges] of edgesByOtherEnd(kinds, after)) {
    const old = had.get(other);
    if (old?.length === edges.length && edges.every((edge, i) => isSame(edge, old[i])))
      ids.add(other);
  }
  return ids;
}

export function* storedGraphRows(catalog: TxnCatalog): Steps<Map<Key, string>> {
  const rows = yield* catalog.scans.rowsOfPart('dependencies');
  return new Map(rows.map(({ key, value }) => [key, textOf(value)]));
}

function textOf(value: Uint8Array): string {
  return Buffer.from(value).toString('latin1');
}

export function* writeGraphRows(
  txn: KvTxn,
  had: ReadonlyMap<Key, string>,
  has: ReadonlyMap<Key, string>,
): Steps<void> {
  for (const key of had.keys()) if (!has.has(key)) yield* wait(txn.delete(key, undefined));
  for (const [key, text] of has) {
    if (had.get(key) !== text) yield* wait(txn.put(key, Buffer.from(text, 'latin1'), undefined));
  }
}

/** Updates the graph for a descriptor that was created, changed or dropped. */
export function* updateGraph(
  { ports: { kinds, catalog, txn } }: SchemaEditor,
  before: Descriptor | undefined,
  after: Descriptor | undefined,
): Steps<void> {
  const { id } = must(after ?? before);
  if (isTemporaryId(id)) return;
  if (after !== undefined)
    for (const other of edgesByOtherEnd(kinds, after).keys()) rejectTemporaryDependency(id, other);
  const { keys } = catalog;
  const same = before && after && unchangedEnds(kinds, before, after);
  const had = graphRowsOf(kinds, keys, before, same);
  yield* writeGraphRows(txn, had, graphRowsOf(kinds, keys, after, same));
}

/** Returns the edges that other descriptors have with the descriptor or object `id`, by descriptor, oldest first. */
function* foreignEdges(
  { ports: { kinds, catalog, txn }, openTables }: SchemaEditor,
  id: number,
): Steps<Map<number, readonly Dependency[]>> {
  if (!isTemporaryId(id) && !(yield* catalog.hasGraph()))
    throw internalError('the dependency graph of the database has not been built');
  const found = new Map<number, readonly Dependency[]>();
  const { keys } = catalog;
  for (const { key, value } of isTemporaryId(id) ? [] : yield* rowsIn(txn, keys.dependenciesOf(id)))
    found.set(must(keys.idsOf(key)[1]), decodeDependencies(textOf(value)));
  const open = Array.from(openTables.values(), (builder) => builder.finish());
  for (const other of [...(catalog.temporary?.all() ?? []), ...open]) {
    const edges = referencesOf(kinds, other).filter((edge) => otherEnd(edge, other.id) === id);
    if (other.id !== id && edges.length > 0) found.set(other.id, edges);
    else found.delete(other.id);
  }
  return found;
}

/** Returns the declared edges from and to the descriptor or object `id`, including those of its parts. */
export function* edgesAround(editor: SchemaEditor, id: number): Steps<readonly Dependency[]> {
  const own = referencesOf(editor.ports.kinds, yield* editor.descriptor(id));
  return [...own, ...[...(yield* foreignEdges(editor, id)).values()].flat()];
}

/** Returns the descriptors that have a matching edge with the descriptor `id`, oldest first. That may include its own. */
export function* descriptorsReferring(
  editor: SchemaEditor,
  id: number,
  isWanted: (edge: Dependency) => boolean,
): Steps<Descriptor[]> {
  const own = yield* editor.catalog.descriptorInTxn(id);
  const isToItself = (edge: Dependency): boolean =>
    edge.to.id === id && edge.from.id === id && isWanted(edge);
  const found =
    own !== undefined && referencesOf(editor.ports.kinds, own).some(isToItself) ? [own] : [];
  for (const [other, edges] of yield* foreignEdges(editor, id)) {
    const descriptor = edges.some(isWanted)
      ? yield* editor.ports.catalog.descriptorInTxn(other)
      : undefined;
    if (descriptor !== undefined) found.push(descriptor);
  }
  return found;
}

/** Returns the descriptors that hold a copy of a type, row type, routine or collation, at any depth. */
export function descriptorsEmbedding(
  editor: SchemaEditor,
  { id }: Descriptor,
): Steps<Descriptor[]> {
  return descriptorsReferring(editor, id, ({ type }) => type === 'embedded');
}

/** Returns the objects that would need CASCADE because they depend directly on the object, oldest first. */
export function* directDependents(editor: SchemaEditor, address: Address): Steps<CatalogObject[]> {
  const object = yield* editor.object(address);
  const implied =
    object === undefined ? [] : yield* object.kind.impliedDependencies(editor, object.value);
  const found: CatalogObject[] = [];
  for (const { from, to, type } of [...(yield* edgesAround(editor, address.id)), ...implied]) {
    const dependent =
      type === 'normal' && isSameAddress(to, address) ? yield* editor.object(from) : undefined;
    if (dependent !== undefined) found.push(dependent);
  }
  return found.sort(({ address: a }, { address: b }) => (a.part || a.id) - (b.part || b.id));
}
