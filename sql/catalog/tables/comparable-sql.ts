/**
 * Stored SQL qualifies the functions and operators of a built-in extension only if they were members when it was
 * written. An older release stored `h -> 'a'` where this one stores `h OPERATOR(public.->) 'a'`.
 */
import { isBuiltInMember } from '../../extensions/all-extensions.ts';
import { isExtensionFunction } from '../../functions/extension-functions.ts';
import { withPlainOperators } from '../../parser/print/print.ts';
import type { Embedded } from '../../types/sql-type.ts';
import { routinesAmong } from '../routines/called-routines.ts';

const CALL_OR_QUOTED = /(?:(?:"[^"]*")+|\b\w+)\.(\w+)(?=\()|'[^']*'|"[^"]*"/g;

/** Returns a text that is equal for both spellings. `types` are the objects that the expression embeds. */
export function comparableSql(sql: string, types: readonly Embedded[] = []): string {
  const isBuiltIn = (name: string): boolean =>
    isExtensionFunction(name) &&
    routinesAmong(types).every((each) => each.name !== name || isBuiltInMember(each));
  return withPlainOperators(sql).replaceAll(CALL_OR_QUOTED, (whole, name?: string) =>
    name !== undefined && isBuiltIn(name) ? name : whole,
  );
}
