/** The grammar of names: identifiers, qualified names, role names and lists of them. */
import type { RoleSpec } from '../ast/ast-roles.ts';
import type { Identifier, QualifiedName } from '../ast/ast.ts';
import * as T from '../lexer/tokens.ts';
import { K } from '../lexer/tokens.ts';
import { valueOf } from './parser.ts';
import type { Parser } from './parser.ts';

export function nameGrammar($: Parser) {
  const rules = $.rules({
    /** A name of a column, table, cursor, ... */
    identifier: (): Identifier => {
      const token = $.CONSUME(T.ColumnName);
      return { name: valueOf(token), position: token.startOffset };
    },

    identifierList: (): Identifier[] => $.commaSeparated(rules.identifier),

    /** `(a, b)` */
    parenthesizedNames: (): Identifier[] => {
      $.CONSUME(T.LeftParen);
      const names = $.SUBRULE(rules.identifierList);
      $.CONSUME(T.RightParen);
      return names;
    },

    /** `a.b.c` as its parts. */
    dottedName: (): string[] => {
      const parts = [valueOf($.CONSUME(T.ColumnName))];
      $.MANY(() => {
        $.CONSUME(T.Dot);
        parts.push(valueOf($.CONSUME(T.ColumnLabel)));
      });
      return parts;
    },

    qualifiedName: (): QualifiedName => {
      const position = $.here();
      return toQualifiedName($, $.SUBRULE(rules.dottedName), position);
    },

    qualifiedNameList: (): QualifiedName[] => $.commaSeparated(rules.qualifiedName),

    roleName: (): RoleSpec => {
      const position = $.here();
      return $.OR<RoleSpec>([
        { ALT: () => ({ name: valueOf($.CONSUME(T.NonReservedWord)), position }) },
        { ALT: () => ($.CONSUME(K.current_user), { name: '', who: 'current', position }) },
        { ALT: () => ($.CONSUME(K.current_role), { name: '', who: 'current', position }) },
        { ALT: () => ($.CONSUME(K.session_user), { name: '', who: 'session', position }) },
      ]);
    },

    roleList: (): RoleSpec[] => $.commaSeparated(rules.roleName),
  });
  return rules;
}

export function toQualifiedName(
  $: Parser,
  parts: readonly string[],
  position: number,
): QualifiedName {
  if ($.RECORDING_PHASE) return { catalog: undefined, schema: undefined, name: '', position };
  if (parts.length > 3) {
    const dotted = parts.join('.');
    throw $.errorAt(position, `improper qualified name (too many dotted names): ${dotted}`);
  }
  // The system catalogs show a session's temporary schema as `pg_temp_1`, so accept that name for `pg_temp`.
  const schema = parts.at(-2) === 'pg_temp_1' ? 'pg_temp' : parts.at(-2);
  return { catalog: parts.at(-3), schema, name: parts.at(-1) ?? '', position };
}
