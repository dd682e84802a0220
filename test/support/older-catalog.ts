/** Edits the stored catalog of the first database directly, to damage it or to make it look like an older release's. */
import type { CatalogPart } from '../../sql/catalog/store/catalog-keys.ts';
import { FIRST_KEYS } from '../../sql/catalog/store/catalog-keys.ts';
import { encodeSchemaVersion } from '../../sql/catalog/store/schema-version.ts';
import { rowsIn } from '../../sql/catalog/store/catalog-reads.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { KvRow, KvTxn } from '../../base/kv/kv-txn.ts';
import { run } from '../../base/steps.ts';

export async function editCatalog(
  kv: KvClient,
  edit: (txn: KvTxn) => Promise<void>,
): Promise<void> {
  const txn = kv.begin({ txnMaxBytes: 1e8, signal: new AbortController().signal });
  await edit(txn);
  await txn.commit();
}

export async function catalogRows(txn: KvTxn, part: CatalogPart): Promise<KvRow[]> {
  return run(rowsIn(txn, FIRST_KEYS.span(part)));
}

export async function deleteAll(txn: KvTxn, part: CatalogPart): Promise<void> {
  for (const { key } of await catalogRows(txn, part)) await txn.delete(key, undefined);
}

/** Rewrites the JSON of every descriptor, with `change` as the reviver. */
export async function editDescriptors(
  txn: KvTxn,
  change: (field: string, value: unknown) => unknown,
): Promise<void> {
  for (const { key, value } of await catalogRows(txn, 'descriptors')) {
    const changed: unknown = JSON.parse(Buffer.from(value).toString('utf8'), change);
    await txn.put(key, Buffer.from(JSON.stringify(changed)), undefined);
  }
}

/** Removes the dependency graph, its stamp, and the descriptor fields that older releases do not write. */
export function removeDependencyGraph(kv: KvClient): Promise<void> {
  const fields = ['namedRelations', 'resolved', 'defaultUses', 'keyOid'];
  return editCatalog(kv, async (txn) => {
    await deleteAll(txn, 'dependencies');
    await editDescriptors(txn, (field, value) => (fields.includes(field) ? undefined : value));
    await txn.put(FIRST_KEYS.key('version'), encodeSchemaVersion(kv.uniqueInt(), false), undefined);
  });
}
