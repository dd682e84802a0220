/**
 * ALTER TABLE ... LEADER PREFERENCE: where the leaders of a table's ranges are to be. That is no part of the table's
 * descriptor: plans and transactions on the table go on. What follows from it is the cluster's affair
 * (cluster/placement).
 */
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { NodeInfo } from '../../src/kv/kv-client.ts';
import {
  LEADER_PREFERENCES_KEY,
  decodePreferences,
  encodePreferences,
  isAt,
  readPlace,
} from '../../src/kv/leader-preference.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { SchemaEditor } from './schema-change.ts';
import { readAnywhere } from '../catalog/txn-catalog.ts';

/** `places` empty: there is none any more. */
export function* preferLeaders(
  { ports }: SchemaEditor,
  table: TableDescriptor,
  places: readonly string[],
): Steps<void> {
  const { txn, lock } = ports;
  const known = [...new Set(places.map((text) => placeOf(text, ports.nodes())))];
  const [row] = yield* wait(txn.lock([LEADER_PREFERENCES_KEY], undefined, lock));
  const preferences = new Map(decodePreferences(row?.value));
  preferences.delete(table.id);
  // Nobody has taken out those of tables that were dropped since.
  for (const id of preferences.keys()) {
    if ((yield* readAnywhere(txn, id)) === undefined) preferences.delete(id);
  }
  if (known.length > 0) preferences.set(table.id, known);
  yield* wait(txn.put(LEADER_PREFERENCES_KEY, encodePreferences(preferences), undefined));
}

/** A place where no node is would never have a leader: it is most often a slip. */
function placeOf(text: string, nodes: readonly NodeInfo[]): string {
  const reading = readPlace(text);
  if ('problem' in reading) {
    throw new SqlError(
      SQLSTATE.INVALID_PARAMETER_VALUE,
      `"${text}" is no place for a leader: ${reading.problem}`,
      { hint: "Name a locality, such as 'region=eu' or 'region=eu,zone=a', or a node: 'node=2'." },
    );
  }
  const { place } = reading;
  if (nodes.some((node) => isAt(node, place))) return place;
  throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, `no node is at "${place}"`, {
    hint: 'SHOW NODES has where they are. A node is told by its flag --locality.',
  });
}
