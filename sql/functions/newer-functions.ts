/**
 * The built-in functions that PostgreSQL 15 lacks. Applications often define their own `uuidv7` or `random(a, b)`. A
 * name therefore first resolves as in PostgreSQL 15, and means a newer function only if no user-defined routine matches.
 */
import { lazy } from '../../base/lazy.ts';
import { catalogNameOf } from '../types/type-registry.ts';
import NEWER from './data/newer-functions.json' with { type: 'json' };
import type { DeclaredType } from './polymorphic-types.ts';

/**
 * Functions of PostgreSQL 15 that a released version of Quorate lacked. A database may contain its own substitutes,
 * whose callers must keep reaching them. Add a name here whenever Quorate gains such a function.
 */
const ADDED_SINCE_RELEASE_4 = `
  lo_close lo_creat lo_create lo_export lo_from_bytea lo_get lo_import lo_lseek lo_lseek64 lo_open lo_put lo_tell
  lo_tell64 lo_truncate lo_truncate64 lo_unlink loread lowrite pg_control_checkpoint pg_control_system
  pg_current_snapshot pg_event_trigger_ddl_commands pg_event_trigger_dropped_objects pg_event_trigger_table_rewrite_oid
  pg_event_trigger_table_rewrite_reason pg_logical_emit_message pg_snapshot_xip pg_snapshot_xmax pg_snapshot_xmin
  pg_visible_in_snapshot pg_xact_status txid_current_snapshot txid_snapshot_xip txid_snapshot_xmax txid_snapshot_xmin
  oidvectortypes txid_status txid_visible_in_snapshot xid`;

const names = lazy(() => new Set(`${NEWER.data.names} ${ADDED_SINCE_RELEASE_4}`.split(/\s+/)));
/** Release 4 also lacked `age(xid)`. */
const overloads = lazy(
  () =>
    new Map<string, readonly string[]>(Object.entries({ ...NEWER.data.overloads, age: ['xid'] })),
);

/** Whether all built-in functions of this name are newer. */
export function isNewerFunctionName(name: string): boolean {
  return names().has(name);
}

export function hasNewerOverloads(name: string): boolean {
  return isNewerFunctionName(name) || overloads().has(name);
}

export function isNewerFunction(name: string, argTypes: readonly DeclaredType[]): boolean {
  const types = argTypes.map((type) => (typeof type === 'string' ? type : catalogNameOf(type)));
  return isNewerFunctionName(name) || overloads().get(name)?.includes(types.join()) === true;
}
