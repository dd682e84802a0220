/**
 * What the schema changes of one transaction need from the roles descriptor.
 *
 * That descriptor is one key for all roles and databases, so a transaction that read or locked it would conflict with
 * every change to any of them. Schema changes therefore use the newest version outside the read set, and record here:
 *
 * - *conditions* that they relied on, such as "the new owner exists" or "the user may create objects in this schema";
 * - *edits*, such as setting the owner of a new schema, which are functions from one version to the next.
 *
 * COMMIT replays both in their original order on the version that it reads within the transaction. The transaction thus
 * has the same effect as if it had run on that version (role-commit.ts).
 *
 * A concurrent DROP ROLE is safe in both commit orders. If it commits first, a condition fails. If the schema change
 * commits first, it changes a descriptor that DROP ROLE has scanned (role-uses.ts), so DROP ROLE fails validation.
 */
import { KvError } from '../../../base/kv/kv-errors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { RolesDescriptor } from './roles-descriptor.ts';

/** Returns its argument itself if there is nothing to change. It may throw an `SqlError`, and has no side effects. */
export type RolesEdit = (roles: RolesDescriptor) => RolesDescriptor;
export type RolesTest = (roles: RolesDescriptor) => boolean;

interface Condition {
  readonly key: string;
  readonly holds: RolesTest;
  /** The number of the transaction's edits that precede the condition. */
  readonly editCount: number;
}

export interface RoleMark {
  readonly conditionCount: number;
  readonly editCount: number;
  readonly isLocked: boolean;
}

/** The origin of a descriptor that `track` has returned. */
interface Tracked {
  readonly editCount: number;
}

export class RoleDependencies {
  readonly #conditions: Condition[] = [];
  readonly #keys = new Set<string>();
  readonly #edits: RolesEdit[] = [];
  readonly #tracked = new WeakMap<RolesDescriptor, Tracked>();
  #isLocked = false;
  /** The last result of `withEdits`. */
  #view:
    | (Tracked & { readonly from: RolesDescriptor; readonly roles: RolesDescriptor })
    | undefined;

  /**
   * True once the transaction has locked the descriptor and has written it, including all edits. Nothing can then
   * change it, so nothing more is recorded.
   */
  get isLocked(): boolean {
    return this.#isLocked;
  }

  get hasPendingEdits(): boolean {
    return !this.#isLocked && this.#edits.length > 0;
  }

  get hasPendingConditions(): boolean {
    return !this.#isLocked && this.#conditions.length > 0;
  }

  noteLocked(): void {
    this.#isLocked = true;
  }

  /** Lets `dependOn` record conditions for `roles`, which must include exactly the edits made so far. */
  track(roles: RolesDescriptor): RolesDescriptor {
    this.#tracked.set(roles, { editCount: this.#edits.length });
    return roles;
  }

  /**
   * Returns whether the condition holds for `roles`. If so, it must still hold at COMMIT. `key` identifies the
   * condition, so that it is recorded once. A descriptor that is not tracked is in the read set, and needs no record.
   */
  dependOn(roles: RolesDescriptor, key: string, holds: RolesTest): boolean {
    if (!holds(roles)) return false;
    const editCount = this.#isLocked ? undefined : this.#tracked.get(roles)?.editCount;
    if (editCount === undefined) return true;
    const condition = { key: `${editCount} ${key}`, holds, editCount };
    if (!this.#keys.has(condition.key)) this.#conditions.push(condition);
    this.#keys.add(condition.key);
    return true;
  }

  addEdit(edit: RolesEdit): void {
    this.#edits.push(edit);
  }

  /** Returns a committed version with the edits applied, or undefined if one of them fails on that version. */
  withEdits(from: RolesDescriptor): RolesDescriptor | undefined {
    const editCount = this.#edits.length;
    const known = this.#view?.from === from ? this.#view : { editCount: 0, roles: from };
    let roles: RolesDescriptor | undefined = known.roles;
    for (const edit of this.#edits.slice(known.editCount)) roles &&= attempt(edit, roles);
    this.#view = roles && { from, roles, editCount };
    return roles;
  }

  /** Like `withEdits`, but throws a serialization conflict unless all conditions hold and all edits succeed. */
  replayOn(from: RolesDescriptor): RolesDescriptor {
    const conditions = this.#conditions.toSorted((a, b) => a.editCount - b.editCount);
    let roles = from;
    let applied = 0;
    const applyUpTo = (count: number): void => {
      for (const edit of this.#edits.slice(applied, count)) roles = attempt(edit, roles) ?? fail();
      applied = count;
    };
    for (const { holds, editCount } of conditions) {
      applyUpTo(editCount);
      if (!holds(roles)) fail();
    }
    applyUpTo(this.#edits.length);
    return roles;
  }

  mark(): RoleMark {
    return {
      conditionCount: this.#conditions.length,
      editCount: this.#edits.length,
      isLocked: this.#isLocked,
    };
  }

  rollbackTo({ conditionCount, editCount, isLocked }: RoleMark = NOTHING): void {
    for (const { key } of this.#conditions.splice(conditionCount)) this.#keys.delete(key);
    this.#edits.splice(editCount);
    this.#isLocked = isLocked;
    this.#view = undefined;
  }
}

const NOTHING: RoleMark = { conditionCount: 0, editCount: 0, isLocked: false };

function attempt(edit: RolesEdit, roles: RolesDescriptor): RolesDescriptor | undefined {
  try {
    return edit(roles);
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

function fail(): never {
  throw new KvError(
    'conflict',
    'another transaction changed a role or a privilege that a schema change of this transaction depends on',
  );
}
