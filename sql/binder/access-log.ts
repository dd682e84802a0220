/**
 * What a statement does with relations, and with whose rights: noted while its names are bound, and compared with what
 * was granted when all of them are. Within a view these are the rights of its owner. Of superusers nothing is noted.
 */
import type { ColumnId } from '../algebra/scalar.ts';
import type { RelationDescriptor } from '../catalog/descriptors.ts';
import { mustHave } from '../catalog/roles/relation-privileges.ts';
import type { Rights } from '../catalog/roles/rights.ts';

/** The rights that roles have now; whoever keeps a plan that was made by them has to see that they stay so. */
export interface RightsPort {
  /** Of the user; undefined: he may do everything. */
  readonly user: Rights | undefined;
  /** Off: who does not see all rows of a table is to have an error. */
  readonly isRowSecurityOn: boolean;
  rightsOf(role: number): Rights;
}

/** SELECT of the columns that turn out to be used. */
export interface ReadAccess {
  readonly relation: RelationDescriptor;
  /** Undefined: all may be done. */
  readonly rights: Rights | undefined;
  /** Of the text that names it: a view has its own. */
  readonly used: ReadonlySet<ColumnId>;
  /** It is there to be changed: reading is asked for only if it is read. */
  readonly isTarget: boolean;
  /** The view that leads to it. */
  readonly through: ReadAccess | undefined;
  /** That of a table's rows. */
  keyColumn?: ColumnId | undefined;
  columns: readonly { readonly name: string; readonly column: { readonly id: ColumnId } }[];
}

export interface Asked {
  readonly relation: RelationDescriptor;
  readonly rights: Rights | undefined;
  /** Of the privilege that is needed. */
  readonly letter: 'a' | 'r' | 'w' | 'd';
  /** Empty: any column will do. */
  readonly names: readonly string[];
}

export class AccessLog {
  readonly #accesses: (ReadAccess | Asked)[] = [];

  add(access: ReadAccess | Asked): void {
    this.#accesses.push(access);
  }

  /** 42501 for the first relation that something is missing on. */
  check(): void {
    for (const access of this.#accesses) {
      const { relation, rights } = access;
      if (rights === undefined) continue;
      if ('letter' in access) mustHave(rights, relation, access.letter, access.names);
      else if (isRead(access)) mustHave(rights, relation, 'r', usedNames(access));
    }
  }

  /** Rows of a table are locked: UPDATE of any column, also on the views on the way to it. */
  lock(keyColumn: ColumnId): void {
    const isLocked = (each: ReadAccess | Asked): each is ReadAccess =>
      !('letter' in each) && each.keyColumn === keyColumn;
    const asked: Asked[] = [];
    let access = this.#accesses.find(isLocked);
    for (; access !== undefined; access = access.through) {
      const { relation, rights } = access;
      asked.unshift({ relation, rights, letter: 'w', names: [] });
    }
    this.#accesses.push(...asked);
  }
}

/** Whether columns are used, and with them SELECT is asked for. */
export function isRead(access: ReadAccess): boolean {
  const { isTarget, through } = access;
  if (!isTarget) return true;
  return through === undefined ? usedNames(access).length > 0 : isRead(through);
}

function usedNames({ columns, used }: ReadAccess): readonly string[] {
  return columns.filter(({ column }) => used.has(column.id)).map(({ name }) => name);
}
