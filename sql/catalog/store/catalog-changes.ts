/**
 * Finds the catalog keys that differ between two views of the catalog, without reading the catalog.
 *
 * The committed changes are guessed from the cache invalidations that the node has seen. An invalidation can be lost,
 * so the guess is then verified: the rest of the catalog must be unchanged between the two snapshots.
 */
import type { Key, Span } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { DatabaseKeys } from './catalog-keys.ts';
import { FIRST_KEYS } from './catalog-keys.ts';
import { ROLES_ID } from '../roles/roles-descriptor.ts';
import type { CatalogCache } from './catalog-cache.ts';

/** The catalog writes of a transaction as a linked list, newest first. A savepoint shares its tail. */
export interface CatalogWrite {
  /** The id of the descriptor, or undefined for a write to a schema, an extension or a comment. */
  readonly id: number | undefined;
  readonly count: number;
  readonly previous: CatalogWrite | undefined;
}

/** What a transaction sees of the catalog: the state at a snapshot, overlaid with its own writes. */
export interface CatalogView {
  readonly ts: Timestamp | undefined;
  readonly writes: CatalogWrite | undefined;
}

interface Ports {
  readonly kv: KvClient;
  readonly cache: CatalogCache;
  readonly signal: AbortSignal;
}

/**
 * Returns ids that include those of all descriptors that differ between the views. Returns undefined if they are not
 * known, or if a schema, an extension or a comment may differ.
 */
export function* changedIds(
  { kv, cache, signal }: Ports,
  one: CatalogView,
  other: CatalogView,
): Steps<number[] | undefined> {
  const written = idsWrittenByOne(one.writes, other.writes);
  if (written === undefined || one.ts === undefined || other.ts === undefined) return undefined;
  if (one.ts === other.ts) return [...written];
  const [from, to] = one.ts < other.ts ? [one.ts, other.ts] : [other.ts, one.ts];
  const announced = kv.schemaChangesSince(from).map((id) => cache.oidOf(id));
  const ids = [...new Set([...written, ...announced])];
  const rest = spansExcept(cache.keys, ids);
  return (yield* wait(kv.isUnchanged(rest, from, to, signal))) ? ids : undefined;
}

/** Returns the ids in the writes that the lists do not share, or undefined if one of these writes has no id. */
function idsWrittenByOne(
  one: CatalogWrite | undefined,
  other: CatalogWrite | undefined,
): ReadonlySet<number> | undefined {
  const ids = new Set<number>();
  let [longer, shorter] = [one, other];
  while (longer !== shorter) {
    if ((longer?.count ?? 0) < (shorter?.count ?? 0)) [longer, shorter] = [shorter, longer];
    if (longer?.id === undefined) return undefined;
    ids.add(longer.id);
    longer = longer.previous;
  }
  return ids;
}

/** Returns the spans from which the system tables are built, without the descriptors with these ids. */
function spansExcept(keys: DatabaseKeys, ids: readonly number[]): Span[] {
  const spans = [keys.span('schemas'), keys.span('extensions'), keys.span('comments')];
  const { start, end } = keys.span('descriptors');
  const gaps: Key[] = ids.map((id) => keys.descriptor(id)).sort();
  const starts = [start, ...gaps.map(keyAfter)];
  spans.push(...starts.map((each, i) => ({ start: each, end: gaps[i] ?? end })));
  if (start === FIRST_KEYS.span('descriptors').start) return spans;
  // The first database stores the roles, and the comments on objects that all databases share.
  const roles = FIRST_KEYS.descriptor(ROLES_ID);
  if (!ids.includes(ROLES_ID)) spans.push({ start: roles, end: keyAfter(roles) });
  return [...spans, FIRST_KEYS.span('comments')];
}
