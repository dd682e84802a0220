/** The checks that all statements for backups and restores make, and the reading of their options. */
import type { Backups } from '../../../src/base/kv/backups.ts';
import { booleanOf } from '../../catalog/tables/view-options.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { StorageParameter } from '../../parser/ast/ast-schema.ts';
import type { PrivilegeContext, SessionWith } from '../state/session-context.ts';
import { requireSuperuser } from './privilege-checks.ts';

export type BackupContext = PrivilegeContext & SessionWith<'shared.backups'>;

/** Returns the node's backup service if the user is a superuser. `statement` is the name for the error message. */
export function requireBackups(ctx: BackupContext, statement: string): Backups {
  requireSuperuser(ctx, `to run ${statement}`);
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
