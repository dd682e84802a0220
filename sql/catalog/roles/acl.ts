/**
 * Access control lists (ACLs) in PostgreSQL's format. Each item records the privileges that a grantor has granted to a
 * grantee, with one letter per privilege. An object without an ACL has the default ACL of its kind (`defaultAcl`).
 * Roles are identified by OID, and 0 is PUBLIC.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { ACL_LETTERS, formatAclItem } from '../../types/modules/acl-item.ts';

export interface AclItem {
  readonly grantee: number;
  readonly grantor: number;
  /** The privilege letters, in the order of `ACL_LETTERS`. */
  readonly privileges: string;
  /** The subset of `privileges` that is held WITH GRANT OPTION. */
  readonly options: string;
}

export type Acl = readonly AclItem[];

export const PUBLIC = 0;

/** The kinds of objects that have privileges, by the letters of PostgreSQL's `acldefault()`. `c` is a column. */
export type AclKind = 'c' | 'r' | 's' | 'd' | 'f' | 'l' | 'L' | 'n' | 't' | 'T';

const NAMES: Readonly<Record<string, string>> = {
  a: 'INSERT',
  r: 'SELECT',
  w: 'UPDATE',
  d: 'DELETE',
  D: 'TRUNCATE',
  x: 'REFERENCES',
  t: 'TRIGGER',
  X: 'EXECUTE',
  U: 'USAGE',
  C: 'CREATE',
  T: 'TEMPORARY',
  c: 'CONNECT',
  s: 'SET',
  A: 'ALTER SYSTEM',
};

/** For each kind of object, all of its privileges and those that PUBLIC has by default. */
const KINDS: Readonly<Record<AclKind, { readonly all: string; readonly ofPublic: string }>> = {
  c: { all: 'arwx', ofPublic: '' },
  r: { all: 'arwdDxt', ofPublic: '' },
  s: { all: 'rwU', ofPublic: '' },
  d: { all: 'CTc', ofPublic: 'Tc' },
  f: { all: 'X', ofPublic: 'X' },
  l: { all: 'U', ofPublic: 'U' },
  L: { all: 'rw', ofPublic: '' },
  n: { all: 'UC', ofPublic: '' },
  t: { all: 'C', ofPublic: '' },
  T: { all: 'U', ofPublic: 'U' },
};

export function isAclKind(letter: string): letter is AclKind {
  return letter in KINDS;
}

export function allPrivileges(kind: AclKind): string {
  return KINDS[kind].all;
}

export function privilegeName(letter: string): string {
  return NAMES[letter] ?? letter;
}

/** Returns the letter for a case-insensitive privilege name, or undefined if the name is unknown. */
export function privilegeLetter(name: string): string | undefined {
  const wanted = name.toUpperCase() === 'TEMP' ? 'TEMPORARY' : name.toUpperCase();
  return Object.keys(NAMES).find((letter) => NAMES[letter] === wanted);
}

/** Returns the ACL that an object has before any GRANT or REVOKE. */
export function defaultAcl(kind: AclKind, owner: number): Acl {
  const { all, ofPublic } = KINDS[kind];
  if (kind === 'c') return [];
  const own: AclItem = { grantee: owner, grantor: owner, privileges: all, options: '' };
  if (ofPublic === '') return [own];
  return [{ grantee: PUBLIC, grantor: owner, privileges: ofPublic, options: '' }, own];
}

/** Returns the privilege letters that are in `a` or `b`, in canonical order. */
export function union(a: string, b: string): string {
  return Array.from(ACL_LETTERS)
    .filter((letter) => a.includes(letter) || b.includes(letter))
    .join('');
}

export function common(a: string, b: string): string {
  return Array.from(a)
    .filter((letter) => b.includes(letter))
    .join('');
}

export function without(a: string, b: string): string {
  return Array.from(a)
    .filter((letter) => !b.includes(letter))
    .join('');
}

export interface AclChange {
  readonly isGrant: boolean;
  readonly grantee: number;
  readonly grantor: number;
  readonly privileges: string;
  /** True for GRANT ... WITH GRANT OPTION and for REVOKE GRANT OPTION FOR. */
  readonly isOption: boolean;
  /** For REVOKE: also revoke the privileges that the grantee has passed on to other roles. */
  readonly cascade: boolean;
}

/**
 * Applies a GRANT or REVOKE to an ACL. Without CASCADE, a REVOKE fails with 2BP01 if the grantee has passed the
 * privileges on.
 */
export function changedAcl(acl: Acl, owner: number, change: AclChange): Acl {
  const { grantee, grantor, privileges, isOption, isGrant } = change;
  if (isGrant && isOption) checkGrantCycle(acl, owner, change);
  const at = acl.findIndex((item) => item.grantee === grantee && item.grantor === grantor);
  const before = acl[at] ?? { grantee, grantor, privileges: '', options: '' };
  const after: AclItem = isGrant
    ? {
        ...before,
        privileges: union(before.privileges, privileges),
        options: isOption ? union(before.options, privileges) : before.options,
      }
    : {
        ...before,
        privileges: isOption ? before.privileges : without(before.privileges, privileges),
        options: without(before.options, privileges),
      };
  const isGone = after.privileges === '';
  const next = at < 0 ? (isGone ? acl : [...acl, after]) : acl.with(at, after);
  const list = next.filter((item) => item.privileges !== '');
  const lost = without(before.options, after.options);
  if (lost === '' || grantee === owner) return list;
  return withoutGrantsOf(list, owner, grantee, lost, change.cascade);
}

/** Revokes the grants that `grantor` made with the grant options that it has lost. */
function withoutGrantsOf(
  acl: Acl,
  owner: number,
  grantor: number,
  lost: string,
  cascade: boolean,
): Acl {
  const left = without(lost, optionsOf(acl, owner, grantor));
  const item = acl.find((each) => each.grantor === grantor && common(each.privileges, left) !== '');
  if (item === undefined) return acl;
  if (!cascade) {
    throw new SqlError(SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST, 'dependent privileges exist', {
      hint: 'Use CASCADE to revoke them too.',
    });
  }
  const change = { isGrant: false, grantee: item.grantee, grantor, privileges: left };
  const next = changedAcl(acl, owner, { ...change, isOption: false, cascade });
  return withoutGrantsOf(next, owner, grantor, lost, cascade);
}

/**
 * Rejects a cycle of grant options: a role cannot grant an option back to the role that it received the option from.
 */
function checkGrantCycle(
  acl: Acl,
  owner: number,
  { grantee, grantor, privileges }: AclChange,
): void {
  if (grantor === owner) return;
  let left = acl;
  for (;;) {
    const item = left.find((each) => each.grantee === grantee && each.options !== '');
    if (item === undefined) break;
    const change = { isGrant: false, grantee, grantor: item.grantor, privileges: item.options };
    left = changedAcl(left, owner, { ...change, isOption: true, cascade: true });
  }
  if (without(privileges, optionsOf(left, owner, grantor)) === '') return;
  throw new SqlError(
    SQLSTATE.INVALID_GRANT_OPERATION,
    'grant options cannot be granted back to your own grantor',
  );
}

/** Returns the grant options that a role holds directly, ignoring memberships. The owner holds all of them. */
export function optionsOf(acl: Acl, owner: number, role: number): string {
  if (role === owner) return ACL_LETTERS;
  return acl.reduce((all, item) => (item.grantee === role ? union(all, item.options) : all), '');
}

/** Replaces the old owner with the new one throughout an ACL, and merges the items that become duplicates. */
export function withNewOwner(acl: Acl, before: number, after: number): Acl {
  const renamed = (role: number): number => (role === before ? after : role);
  const merged: AclItem[] = [];
  for (const item of acl) {
    const [grantee, grantor] = [renamed(item.grantee), renamed(item.grantor)];
    const at = merged.findIndex((each) => each.grantee === grantee && each.grantor === grantor);
    const same = merged[at];
    if (same === undefined) {
      merged.push({ ...item, grantee, grantor });
      continue;
    }
    merged[at] = {
      ...same,
      privileges: union(same.privileges, item.privileges),
      options: union(same.options, item.options),
    };
  }
  return merged;
}

/** Removes the items in which the role is the grantee or the grantor. */
export function withoutRole(acl: Acl, role: number): Acl {
  return acl.filter((item) => item.grantee !== role && item.grantor !== role);
}

export function mentions(acl: Acl | undefined, role: number): boolean {
  return acl?.some((item) => item.grantee === role || item.grantor === role) === true;
}

/** Formats an ACL item, such as `bob=r*w/postgres`. */
export function aclText(
  { grantee, grantor, privileges, options }: AclItem,
  nameOf: (role: number) => string,
): string {
  const name = (role: number): string => (role === PUBLIC ? '' : nameOf(role));
  return formatAclItem({ grantee: name(grantee), grantor: name(grantor), privileges, options });
}

export function sameAcl(a: Acl, b: Acl): boolean {
  const texts = (acl: Acl): string =>
    acl
      .map((item) => aclText(item, String))
      .sort()
      .join();
  return texts(a) === texts(b);
}

/** PostgreSQL orders default privileges, and the ACLs made from them, by the OIDs of their roles. */
export function sortedAcl(acl: Acl): Acl {
  return acl.toSorted((a, b) => a.grantee - b.grantee || a.grantor - b.grantor);
}
