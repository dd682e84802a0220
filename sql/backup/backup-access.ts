/** The checks that all statements for backups and restores make, and the reading of their options. */
import { parseBackupLocation } from '../../base/kv/backup-location.ts';
import type { Backups } from '../../base/kv/backups.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { privilegesOfRole, roleWithOid } from '../catalog/roles/role-privileges.ts';
import { BACKUP_FUNCTION } from '../catalog/roles/roles-descriptor.ts';
import { booleanOf } from '../catalog/tables/view-options.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { StorageParameter } from '../parser/ast/ast-schema.ts';
import type { PrivilegeContext, SessionWith } from '../session/state/session-context.ts';
import { requireSuperuser } from '../session/statements/privilege-checks.ts';

export type BackupContext = PrivilegeContext & SessionWith<'shared.backups'>;

export interface BackupAccess {
  readonly backups: Backups;
  /** True if the user has only been granted backups, and is not a superuser. */
  readonly isRestricted: boolean;
}

/** Returns the node's backup service if the user is a superuser. `statement` is the name for the error message. */
export function requireBackups(ctx: BackupContext, statement: string): Backups {
  requireSuperuser(ctx, `to run ${statement}`);
  return serviceOf(ctx);
}

/** Also admits a role that may execute `pg_backup_start`, which is how PostgreSQL grants backups. */
export function requireBackupPrivilege(ctx: BackupContext, statement: string): BackupAccess {
  const { oid } = ctx.settings.config.user;
  const privileges = privilegesOfRole(ctx.roles, oid);
  if (roleWithOid(ctx.roles, oid) !== undefined && privileges.mayCall(BACKUP_FUNCTION))
    return { backups: serviceOf(ctx), isRestricted: !privileges.isSuperuser };
  throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, `permission denied to run ${statement}`, {
    hint: 'A superuser can allow it with GRANT EXECUTE ON FUNCTION pg_backup_start TO role_name.',
  });
}

/**
 * Limits a restricted role to the locations that have a job. It could otherwise copy all data to a bucket of its own,
 * or probe other paths with the node's credentials.
 */
export function* requireLocation(
  { backups, isRestricted }: BackupAccess,
  location: string,
  signal: AbortSignal,
): Steps<void> {
  if (!isRestricted) return;
  const { canonical } = parseBackupLocation(location);
  const jobs = yield* wait(backups.jobs(signal));
  if (jobs.some((job) => job.location === canonical && job.kind !== 'restore')) return;
  throw new SqlError(
    SQLSTATE.INSUFFICIENT_PRIVILEGE,
    `permission denied for backup location "${canonical}"`,
    {
      hint: 'A superuser must take the first backup to a location. SHOW BACKUP JOBS lists the locations.',
    },
  );
}

function serviceOf(ctx: BackupContext): Backups {
  const { backups } = ctx.shared;
  if (backups !== undefined) return backups;
  throw new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    'backups are not available on this node',
    { hint: 'Use a node that was started with --backup-dir or with an S3 endpoint.' },
  );
}

/** The `WITH (...)` list of a statement. The constructor rejects unknown and repeated options. */
export class BackupOptions<Name extends string> {
  readonly #given = new Map<string, string | undefined>();

  constructor(statement: string, options: readonly StorageParameter[], names: readonly Name[]) {
    for (const { name, value } of options) {
      if (!names.includes(name as Name)) {
        throw new SqlError(SQLSTATE.SYNTAX_ERROR, `unrecognized ${statement} option "${name}"`, {
          hint: `The options are: ${names.join(', ')}.`,
        });
      }
      if (this.#given.has(name))
        throw new SqlError(SQLSTATE.SYNTAX_ERROR, `option "${name}" is given more than once`);
      this.#given.set(name, value);
    }
  }

  flag(name: Name): boolean {
    if (!this.#given.has(name)) return false;
    const isOn = booleanOf(this.#given.get(name) ?? 'true');
    if (isOn !== undefined) return isOn;
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, `option "${name}" requires a Boolean value`);
  }

  text(name: Name): string | undefined {
    const value = this.#given.get(name);
    if (value !== undefined || !this.#given.has(name)) return value;
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, `option "${name}" requires a value`);
  }
}
