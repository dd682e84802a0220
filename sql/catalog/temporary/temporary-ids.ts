/** What tells temporary tables, views and sequences from others: their schema, and ids that no others have. */

/** As statements and descriptors call the schema; each session has its own. */
export const TEMPORARY_SCHEMA = 'pg_temp';
/** In pg_namespace. */
export const SHOWN_TEMPORARY_SCHEMA = 'pg_temp_1';

/** The schema's own is the first. They mean something only within their session. */
export const TEMPORARY_IDS = { first: 0x3000_0000, end: 0x3f00_0000 } as const;

export function isTemporaryId(id: number): boolean {
  return id >= TEMPORARY_IDS.first && id < TEMPORARY_IDS.end;
}

export function isTemporary({ id }: { readonly id: number }): boolean {
  return isTemporaryId(id);
}

/** A temporary routine is found only by who names its schema: else it could stand in for what others mean to call. */
export function pathOfRoutines(path: readonly string[]): readonly string[] {
  return path.filter((schema) => schema !== TEMPORARY_SCHEMA);
}
