/** `concurrency_mode`, which is both a storage parameter of tables and a setting of databases. */
import type { ExplainedMode, Mode } from '../../../base/contention/contention-policy.ts';
import { MODES } from '../../../base/contention/contention-policy.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TableDescriptor } from '../descriptors.ts';
import type { RolesDescriptor } from '../roles/roles-descriptor.ts';
import { FIRST_OBJECT_ID } from '../store/catalog-keys.ts';
import { isTemporary } from '../temporary/temporary-ids.ts';

export const CONCURRENCY_MODE = 'concurrency_mode';
export const MODE_VALUES: readonly string[] = ['auto', ...MODES];

const databaseModes = new WeakMap<RolesDescriptor, string>();

/** Unlike other stored settings, this one is not copied into sessions, so a change reaches the open ones too. */
export function databaseMode(roles: RolesDescriptor): string {
  let mode = databaseModes.get(roles);
  if (mode === undefined) {
    const own = roles.settings?.find(({ role, isOfDatabase }) => role === 0 && isOfDatabase);
    mode = MODES.find((each) => own?.values.includes(`${CONCURRENCY_MODE}=${each}`)) ?? 'auto';
    databaseModes.set(roles, mode);
  }
  return mode;
}

/** Returns the mode that is set for the table or its database, or undefined if it is automatic. */
export function modeSetting(table: TableDescriptor, roles: RolesDescriptor): Mode | undefined {
  const value = table.parameters?.[CONCURRENCY_MODE]?.toLowerCase() ?? databaseMode(roles);
  if (value === 'auto') return undefined;
  // The leases of the coord extension must not wait for a client's block.
  if (table.id < FIRST_OBJECT_ID || isTemporary(table) || table.extensionOid !== undefined)
    return undefined;
  return value as Mode;
}

export function explainMode(
  table: TableDescriptor,
  roles: RolesDescriptor,
  automatic: ExplainedMode,
): ExplainedMode {
  const mode = modeSetting(table, roles);
  if (mode === undefined) return automatic;
  const isOwn = table.parameters?.[CONCURRENCY_MODE] !== undefined;
  return { mode, reason: isOwn ? 'set for the table' : 'set for the database' };
}

/** A session with a mode of its own would break the guarantee for the others. */
export function refuseSessionMode(settingName: string): void {
  if (settingName.toLowerCase() !== CONCURRENCY_MODE) return;
  throw new SqlError(
    SQLSTATE.CANT_CHANGE_RUNTIME_PARAM,
    `parameter "${CONCURRENCY_MODE}" can be set only for a database or a table`,
    {
      hint: `Use ALTER DATABASE ... SET ${CONCURRENCY_MODE}, or ALTER TABLE ... SET (${CONCURRENCY_MODE} = ...).`,
    },
  );
}
