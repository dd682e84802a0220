/**
 * The value of a database's schema version key: a unique number, followed by a stamp that says whether the stored
 * dependency graph is complete. A release without the graph writes no stamp, so its schema changes remove the stamp.
 */

const STAMPS = {
  /** The graph may lack edges, and must be rebuilt before it is used. */
  stale: '',
  /** The graph is complete, but a node of an older release may change the schema at any time. */
  provisional: '+',
  /** The graph is complete, and all nodes maintain it. */
  final: '!',
} as const;

export type GraphState = keyof typeof STAMPS;

export function encodeSchemaVersion(unique: bigint, state: GraphState): Uint8Array {
  return Buffer.from(unique.toString(16) + STAMPS[state], 'latin1');
}

export function graphStateOf(version: Uint8Array): GraphState {
  const stamp = String.fromCharCode(version.at(-1) ?? 0);
  if (stamp === STAMPS.final) return 'final';
  return stamp === STAMPS.provisional ? 'provisional' : 'stale';
}
