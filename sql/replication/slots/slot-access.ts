/** What the replication commands and the slot functions share: the privilege check, and opening a slot's decoder. */
import { slotProtectionOwner } from '../../../base/kv/protections.ts';
import { roleWithOid } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { LogicalStream } from '../decoding/logical-stream.ts';
import type { LogicalStreamOptions } from '../decoding/stream-api.ts';
import type { SlotDefinition } from '../../catalog/replication/slot-rows.ts';
import { initialSnapshot } from '../../session/catalog/catalog-state.ts';
import type { PrivilegeContext, SessionContext } from '../../session/state/session-context.ts';
import type { CurrentUser } from '../../session/state/session-user.ts';

/** The REPLICATION attribute is not inherited, and gives access to the changes of all tables. */
export function requireReplicationRole(
  roles: RolesDescriptor,
  { oid, isSuperuser }: CurrentUser,
  purpose: 'start walsender' | 'use replication slots',
): void {
  if (isSuperuser || roleWithOid(roles, oid)?.replicates === true) return;
  const message = `must be superuser or replication role to ${purpose}`;
  throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, message, {
    severity: purpose === 'start walsender' ? 'FATAL' : 'ERROR',
  });
}

/** Checks a replication connection again, because its role may have lost the attribute since the login. */
export function requireReplicationLogin({ roles, settings }: PrivilegeContext): void {
  requireReplicationRole(roles, settings.config.sessionUser, 'use replication slots');
}

export function openDecoder(
  ctx: Pick<SessionContext, 'settings' | 'shared' | 'warn'>,
  { name, database, plugin }: SlotDefinition,
  request: Pick<LogicalStreamOptions, 'after' | 'requested' | 'options' | 'signal'>,
): Promise<LogicalStream> {
  const { format, encoding } = ctx.settings.config;
  return LogicalStream.open(ctx.shared, {
    ...request,
    database,
    plugin,
    format,
    encoding,
    builtIns: initialSnapshot,
    purpose: slotProtectionOwner(name),
    onWarning: (message) => ctx.warn(SQLSTATE.WARNING, message),
  });
}
