/**
 * ALTER TABLE ... LEADER PREFERENCE, which specifies where the leaders of a table's ranges should be. The preference is
 * stored outside the table's descriptor, so changing it does not invalidate plans or transactions. The placement
 * controller (cluster/placement) moves the leaders.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { NodeInfo } from '../../../base/kv/kv-client.ts';
import {
  LEADER_PREFERENCES_KEY,
  decodePreferences,
  encodePreferences,
  isAt,
  readPlace,
} from '../../../base/kv/leader-preference.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { readAnywhere } from '../../catalog/store/catalog-reads.ts';

/** Sets a table's leader preference. An empty `places` removes it. */
export function* preferLeaders(
  { ports }: SchemaEditor,
  table: TableDescriptor,
  places: readonly string[],
): Steps<void> {
  const { txn, lock } = ports;
  const known = [...new Set(places.map((text) => placeOf(text, ports.nodes())))];
  const [row] = yield* wait(txn.lock([LEADER_PREFERENCES_KEY], undefined, lock));
  const preferences = new Map(decodePreferences(row?.value));
  preferences.delete(storageIdOf(table));
  // DROP TABLE does not remove a table's preference, so stale entries are removed here.
  for (const id of preferences.keys()) {
    if ((yield* readAnywhere(txn, id)) === undefined) preferences.delete(id);
  }
  if (known.length > 0) preferences.set(storageIdOf(table), known);
  yield* wait(txn.put(LEADER_PREFERENCES_KEY, encodePreferences(preferences), undefined));
}

/** Passes a table's leader preference on to its new storage id. */
export function* moveLeaderPreference(
  { ports: { txn } }: SchemaEditor,
  table: TableDescriptor,
  storageId: number,
): Steps<void> {
  const stored = yield* wait(txn.get(LEADER_PREFERENCES_KEY, undefined));
  const preferences = new Map(decodePreferences(stored));
  const places = preferences.get(storageIdOf(table));
  if (places === undefined) return;
  preferences.delete(storageIdOf(table));
  preferences.set(storageId, places);
  yield* wait(txn.put(LEADER_PREFERENCES_KEY, encodePreferences(preferences), undefined));
}

/**
 * Parses a locality or node. Rejects one that matches no node, because it could never get a leader and is usually a
 * typo.
 */
function placeOf(text: string, nodes: readonly NodeInfo[]): string {
  const reading = readPlace(text);
  if ('problem' in reading) {
    throw new SqlError(
      SQLSTATE.INVALID_PARAMETER_VALUE,
      `invalid leader preference "${text}": ${reading.problem}`,
      {
        hint: "Specify a locality, such as 'region=eu' or 'region=eu,zone=a', or a node, such as 'node=2'.",
      },
    );
  }
  const { place } = reading;
  if (nodes.some((node) => isAt(node, place))) return place;
  throw new SqlError(
    SQLSTATE.INVALID_PARAMETER_VALUE,
    `no node matches leader preference "${place}"`,
    {
      hint: 'SHOW NODES lists the locality of each node. Set it with the --locality flag.',
    },
  );
}
