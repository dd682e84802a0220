/** The grammar of COMMENT ON. It recognizes every object type that PostgreSQL allows a comment on. */
import type { CommentTarget, Statement } from '../../ast/ast-statement.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { signatureGrammar } from './signatures.ts';
import { optionGrammar } from './options.ts';

const WITH_ARGUMENTS: ReadonlySet<string> = new Set([
  'aggregate',
  'function',
  'procedure',
  'routine',
]);
/** Object types that are written as `name ON relation`. */
const ON_RELATION: ReadonlySet<string> = new Set(['constraint', 'policy', 'rule', 'trigger']);
/** Object types that are identified by something other than a plain qualified name. */
const WITH_SPECIAL_NAMES: ReadonlySet<string> = new Set([
  'cast',
  'large object',
  'operator',
  'operator class',
  'operator family',
  'transform',
]);
const OBJECT_TYPES: ReadonlySet<string> = new Set([
  ...WITH_ARGUMENTS,
  ...ON_RELATION,
  ...WITH_SPECIAL_NAMES,
  'access method',
  'collation',
  'column',
  'conversion',
  'database',
  'domain',
  'event trigger',
  'extension',
  'foreign data wrapper',
  'foreign table',
  'index',
  'language',
  'materialized view',
  'procedural language',
  'publication',
  'role',
  'schema',
  'sequence',
  'server',
  'statistics',
  'subscription',
  'table',
  'tablespace',
  'text search configuration',
  'text search dictionary',
  'text search parser',
  'text search template',
  'type',
  'view',
]);

const DERIVED: ReadonlySet<string> = new Set(['cast', 'operator']);

export function commentGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const signatureRules = $.use(signatureGrammar);

  const rules = $.rules({
    comment: (): Statement => {
      const position = $.CONSUME(K.comment).startOffset;
      $.CONSUME(K.on);
      const target = $.SUBRULE(rules.commentTarget);
      $.CONSUME(K.is);
      const text = $.OR<string | undefined>([
        { ALT: () => valueOf($.CONSUME(T.StringLiteral)) },
        { ALT: () => ($.CONSUME(K.null), undefined) },
      ]);
      return { kind: 'comment', ...target, text, position };
    },

    commentTarget: (): CommentTarget => {
      const first = $.LA(1);
      let objectType = valueOf($.CONSUME(T.ColumnLabel));
      $.MANY({
        GATE: () => isObjectTypePrefix(`${objectType} ${valueOf($.LA(1))}`),
        DEF: () => {
          objectType += ` ${valueOf($.CONSUME1(T.ColumnLabel))}`;
        },
      });
      if (!$.RECORDING_PHASE && !OBJECT_TYPES.has(objectType)) throw $.syntaxErrorAt(first);
      if ($.RECORDING_PHASE || objectType === 'large object') {
        const oid = $.OPTION5(() => $.SUBRULE(optionRules.signedNumber));
        if (oid === undefined) throw $.syntaxErrorAt($.LA(1));
        if (!$.RECORDING_PHASE) return { objectType, name: [oid], on: undefined, args: undefined };
      }
      const name = $.OPTION({
        GATE: () => !WITH_SPECIAL_NAMES.has(objectType),
        DEF: () => $.SUBRULE(nameRules.dottedName),
      });
      const on = $.OPTION1(() => {
        $.CONSUME(K.on);
        const isDomain = $.OPTION2({
          GATE: () => objectType === 'constraint' && !$.isSecond(K.is) && !$.isSecond(T.Dot),
          DEF: () => $.CONSUME(K.domain),
        });
        if (isDomain !== undefined) objectType = 'domain constraint';
        return $.SUBRULE1(nameRules.dottedName);
      });
      const args = $.OPTION3({
        GATE: () => WITH_ARGUMENTS.has(objectType),
        DEF: () => $.SUBRULE(signatureRules.argumentTypes),
      });
      const derived = $.OPTION4({
        GATE: () => DERIVED.has(objectType),
        DEF: () => $.SUBRULE(signatureRules.routineTarget, { ARGS: [objectType] }),
      });
      $.MANY1({
        GATE: () => WITH_SPECIAL_NAMES.has(objectType) && !$.isNext(K.is),
        DEF: () => $.CONSUME(T.AnyToken),
      });
      if (derived === undefined || $.RECORDING_PHASE)
        return { objectType, name: name ?? [], on, args };
      const parts = [derived.name.schema ?? [], derived.name.name].flat();
      return { objectType, name: parts, on, args: derived.args };
    },
  });

  dispatch.addStatement(rules.comment);
}

function isObjectTypePrefix(words: string): boolean {
  for (const type of OBJECT_TYPES) if (type === words || type.startsWith(`${words} `)) return true;
  return false;
}
