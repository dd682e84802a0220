/**
 * Leader preferences specify where the leaders of a table's ranges should be. Each table has a list of places, most
 * preferred first. A place is a locality prefix (`region=eu`) or a node (`node=2`).
 *
 * SQL stores the preferences of all tables under one system key. Range leaders read them from their local replicas
 * (`cluster/placement`).
 */
import type { Key } from '../span.ts';
import type { NodeInfo } from './kv-client.ts';
import { SYSTEM_SPAN } from './keyspace.ts';
import { isWithin, readLocality } from './locality.ts';

export const LEADER_PREFERENCES_KEY = `${SYSTEM_SPAN.start}leaders` as Key;

/** Preferred places by table id. */
export type LeaderPreferences = ReadonlyMap<number, readonly string[]>;

/** Parses a place into its canonical form. On failure, `problem` is a clause that completes an error message. */
export function readPlace(text: string): { readonly place: string } | { readonly problem: string } {
  const [, node] = /^\s*node\s*=\s*0*([1-9]\d{0,4})\s*$/.exec(text) ?? [];
  if (node !== undefined) return { place: `node=${node}` };
  const reading = readLocality(text);
  return 'problem' in reading ? reading : { place: reading.locality };
}

export function isAt({ nodeId, locality }: Omit<NodeInfo, 'isUp'>, place: string): boolean {
  return place === `node=${nodeId}` || isWithin(locality, place);
}

export function encodePreferences(preferences: LeaderPreferences): Uint8Array {
  return Buffer.from(JSON.stringify(Object.fromEntries(preferences)), 'utf8');
}

/** Decodes the stored preferences. `bytes` is undefined if none were ever stored. */
export function decodePreferences(bytes: Uint8Array | undefined): LeaderPreferences {
  if (bytes === undefined) return new Map();
  const byTable = JSON.parse(Buffer.from(bytes).toString('utf8')) as Record<string, string[]>;
  return new Map(Object.entries(byTable).map(([id, places]) => [Number(id), places]));
}
