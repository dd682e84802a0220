/**
 * Lists of privileges, as PostgreSQL keeps them: who has been granted what by whom, a letter for each privilege. An
 * object without a list has the default one of its kind (`defaultAcl`). Roles are OIDs here; 0 is PUBLIC.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { ACL_LETTERS, formatAclItem } from '../../types/acl-item.ts';

export interface AclItem {
  readonly grantee: number;
  readonly grantor: number;
  /** Letters, in the order of `ACL_LETTERS`. */
  readonly privileges: string;
  /** Of these, those that the grantee may grant in turn. */
  readonly options: string;
}

export type Acl = readonly AclItem[];

export const PUBLIC = 0;

/** What can be granted on: PostgreSQL's letters for acldefault(), `c` for a column. */
export type AclKind = 'c' | 'r' | 's' | 'd' | 'f' | 'l' | 'n' | 't' | 'T';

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

/** All privileges of a kind, and what PUBLIC has of them. */
const KINDS: Readonly<Record<AclKind, { readonly all: string; readonly ofAnyone: string }>> = {
  c: { all: 'arwx', ofAnyone: '' },
  r: { all: 'arwdDxt', ofAnyone: '' },
  s: { all: 'rwU', ofAnyone: '' },
  d: { all: 'CTc', ofAnyone: 'Tc' },
  f: { all: 'X', ofAnyone: 'X' },
  l: { all: 'U', ofAnyone: 'U' },
  n: { all: 'UC', ofAnyone: '' },
  t: { all: 'C', ofAnyone: '' },
  T: { all: 'U', ofAnyone: 'U' },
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

/** The letter of a privilege by its name in any case; undefined for no privilege. */
export function privilegeLetter(name: string): string | undefined {
  const wanted = name.toUpperCase() === 'TEMP' ? 'TEMPORARY' : name.toUpperCase();
  return Object.keys(NAMES).find((letter) => NAMES[letter] === wanted);
}

/** What an object has as long as nobody has said anything of its privileges. */
export function defaultAcl(kind: AclKind, owner: number): Acl {
  const { all, ofAnyone } = KINDS[kind];
  if (kind === 'c') return [];
  const own: AclItem = { grantee: owner, grantor: owner, privileges: all, options: '' };
  if (ofAnyone === '') return [own];
  return [{ grantee: PUBLIC, grantor: owner, privileges: ofAnyone, options: '' }, own];
}

/** The letters that are in one of both, in their order. */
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
  /** WITH GRANT OPTION, or GRANT OPTION FOR. */
  readonly isOption: boolean;
  /** Of REVOKE: also from those to whom the grantee has granted it. */
  readonly cascade: boolean;
}

/** The list after GRANT or REVOKE. 2BP01 for what others have by the grantee, and keep. */
export function changedAcl(acl: Acl, owner: number, change: AclChange): Acl {
  const { grantee, grantor, privileges, isOption, isGrant } = change;
  if (isGrant && isOption) checkCircle(acl, owner, change);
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

/** What a role can grant no more is taken from those who have it by the role. */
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

/** Grant options that come from the grantee itself cannot be given back to whom it has them from. */
function checkCircle(acl: Acl, owner: number, { grantee, grantor, privileges }: AclChange): void {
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

/** What a role may grant by its own name. */
export function optionsOf(acl: Acl, owner: number, role: number): string {
  if (role === owner) return ACL_LETTERS;
  return acl.reduce((all, item) => (item.grantee === role ? union(all, item.options) : all), '');
}

/** A new owner takes the place of the old one. */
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

/** Without what a role has, or has granted. */
export function withoutRole(acl: Acl, role: number): Acl {
  return acl.filter((item) => item.grantee !== role && item.grantor !== role);
}

export function mentions(acl: Acl | undefined, role: number): boolean {
  return acl?.some((item) => item.grantee === role || item.grantor === role) === true;
}

/** `bob=r*w/postgres` */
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
