/**
 * The `aclitem` type, such as `bob=r*w/alice`. The datum is this text in the canonical form that `formatAclItem`
 * produces.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { trimSpace } from '../text/characters.ts';
import type { ArrayValue } from '../datum.ts';
import type { ObjectNames } from '../format-context.ts';
import { ACLITEM, REGROLE } from '../sql-type.ts';
import { STRING_FORMATS } from './type-module.ts';
import type { TypeModule } from './type-module.ts';

/** The privilege letters, in display order. */
export const ACL_LETTERS = 'arwdDxtXUCTcsA';

export interface NamedAclItem {
  /** Empty for PUBLIC. */
  readonly grantee: string;
  readonly grantor: string;
  readonly privileges: string;
  /** Letters of the privileges that have the grant option, which is written as `*`. */
  readonly options: string;
}

const NAME = String.raw`(?:"[^"]*"|[\p{L}\p{N}_])*`;
const GRANTEE = new RegExp(String.raw`^(?:(?:user|group)\s+(?=[^\s=]))?(${NAME})\s*`, 'u');
const GRANTOR = new RegExp(String.raw`^/\s*(${NAME})`, 'u');

export function formatAclItem({ grantee, grantor, privileges, options }: NamedAclItem): string {
  const letters = Array.from(ACL_LETTERS, (letter) => {
    if (!privileges.includes(letter)) return '';
    return options.includes(letter) ? `${letter}*` : letter;
  });
  return `${quoted(grantee)}=${letters.join('')}/${quoted(grantor)}`;
}

/** Parses an `aclitem`. Throws 22P02 if the text is malformed. */
export function parseAclItem(text: string): NamedAclItem {
  let rest = trimSpace(text);
  const take = (pattern: RegExp): string | undefined => {
    const match = pattern.exec(rest);
    rest = rest.slice(match?.[0].length ?? 0);
    return match?.[1];
  };
  const grantee = unquoted(take(GRANTEE) ?? '');
  const letters = take(/^=([a-zA-Z*]*)/);
  if (letters === undefined) throw malformed('missing "=" sign');
  const privileges = letters.replaceAll('*', '');
  if (Array.from(privileges).some((letter) => !ACL_LETTERS.includes(letter))) {
    throw malformed(`invalid mode character: must be one of "${ACL_LETTERS}"`);
  }
  const grantor = unquoted(take(GRANTOR) ?? '');
  if (grantor === '') throw malformed('a name must follow the "/" sign');
  if (rest !== '') throw malformed('extra garbage at the end of the ACL specification');
  return { grantee, grantor, privileges, options: letters.match(/\w(?=\*)/g)?.join('') ?? '' };
}

/** Parses an `aclitem` and returns its canonical text. Throws 42704 if it names a role that does not exist. */
function decodeAclItem(text: string, names: ObjectNames): string {
  const item = parseAclItem(text);
  for (const role of [item.grantee, item.grantor]) {
    if (role !== '') names.oidOf(REGROLE.oid, `"${role.replaceAll('"', '""')}"`);
  }
  return formatAclItem(item);
}

/** Returns whether a single item of `list` grants everything that the item `text` grants. */
export function aclContains(list: ArrayValue, text: string): boolean {
  const wanted = parseAclItem(text);
  const hasAll = (has: string, letters: string): boolean =>
    Array.from(letters).every((letter) => has.includes(letter));
  return aclItemsOf(list).some((each) => {
    const { grantee, grantor, privileges, options } = parseAclItem(each);
    const isBetweenSame = grantee === wanted.grantee && grantor === wanted.grantor;
    return (
      isBetweenSame && hasAll(privileges, wanted.privileges) && hasAll(options, wanted.options)
    );
  });
}

export function aclItemsOf({ elements }: ArrayValue): readonly string[] {
  if (!elements.includes(null)) return elements as readonly string[];
  throw new SqlError('22004', 'ACL arrays must not contain null values');
}

function quoted(name: string): string {
  return /^\w*$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`;
}

function unquoted(name: string): string {
  return name.replace(/"((?:[^"]|"")*)"/g, (_whole, inner: string) => inner.replaceAll('""', '"'));
}

function malformed(message: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_TEXT_REPRESENTATION, message);
}

export const ACLITEM_TYPE: TypeModule<string> = {
  ...STRING_FORMATS,
  type: ACLITEM,
  arrayOid: 1034,
  name: 'aclitem',
  category: 'U',
  length: 12,
  dependsOnSession: 'input',
  read: (text, ctx) => decodeAclItem(text, ctx.objectNames),
};
