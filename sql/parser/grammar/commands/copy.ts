/**
 * The grammar of COPY. Options can use the current syntax, `WITH (FORMAT csv, HEADER)`, or the syntax from before
 * PostgreSQL 9.0, `WITH CSV HEADER`.
 */
import { SqlError, errorPosition } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { RowStatement } from '../../ast/ast-change.ts';
import type { Copy, CopyOptions, Statement } from '../../ast/ast-statement.ts';
import type { Identifier, QualifiedName, Query } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import { valueOf, type Parser } from '../parser.ts';
import { queryGrammar } from '../queries/query.ts';
import { optionGrammar } from '../schema/options.ts';

type Options = { -readonly [Name in keyof CopyOptions]: CopyOptions[Name] };
/** The value of a COPY option. A `*` is stored as the string '*'. */
type OptionValue = string | readonly Identifier[] | undefined;

interface NamedValue {
  readonly name: string;
  readonly value: OptionValue;
}

/** An option in any of COPY's syntaxes, under the name that it has in the current syntax. */
interface WrittenOption extends NamedValue {
  readonly offset: number;
}

interface CopySubject {
  readonly table: QualifiedName | undefined;
  readonly columns: readonly Identifier[];
  readonly query: Query | RowStatement | undefined;
}

export function copyGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const queryRules = $.use(queryGrammar);

  const rules = $.rules({
    copy: (): Statement => {
      const position = $.CONSUME(K.copy).startOffset;
      const written: WrittenOption[] = [];
      $.OPTION(() => {
        written.push({ name: 'format', value: 'binary', offset: $.CONSUME(K.binary).startOffset });
        if (!$.RECORDING_PHASE && $.isNext(T.LeftParen)) throw $.syntaxErrorAt($.LA(1));
      });
      const subject = $.SUBRULE(rules.copySubject);
      const direction = $.OR<'from' | 'to'>([
        { ALT: () => ($.CONSUME(K.from), 'from') },
        { ALT: () => ($.CONSUME(K.to), 'to') },
      ]);
      if (!$.RECORDING_PHASE && direction === 'from' && subject.table === undefined) {
        throw $.syntaxErrorAt($.LA(0));
      }
      const target = $.SUBRULE(rules.copyTarget);
      $.SUBRULE(rules.copyOptions, { ARGS: [written] });
      const options = $.RECORDING_PHASE ? defaultCopyOptions() : optionsOf($, written);
      const where = $.OPTION2({
        GATE: () => direction === 'from',
        DEF: () => $.SUBRULE(queryRules.whereClause),
      });
      return { kind: 'copy', direction, ...subject, target, options, where, position };
    },

    copySubject: (): CopySubject =>
      $.OR<CopySubject>([
        {
          ALT: () => {
            $.CONSUME(T.LeftParen);
            const query = $.SUBRULE(queryRules.dataStatement);
            $.CONSUME(T.RightParen);
            return { table: undefined, columns: [], query };
          },
        },
        {
          ALT: () => {
            const table = $.SUBRULE(nameRules.qualifiedName);
            const columns = $.OPTION(() => $.SUBRULE(nameRules.parenthesizedNames)) ?? [];
            return { table, columns, query: undefined };
          },
        },
      ]),

    copyTarget: (): Copy['target'] =>
      $.OR<Copy['target']>([
        { ALT: () => ($.CONSUME(K.stdin), 'stdio') },
        { ALT: () => ($.CONSUME(K.stdout), 'stdio') },
        { ALT: () => ($.CONSUME(T.StringLiteral), 'file') },
        {
          ALT: () => {
            $.CONSUME(K.program);
            $.CONSUME1(T.StringLiteral);
            return 'program';
          },
        },
      ]),

    copyOptions: (written: WrittenOption[] = []): void => {
      // In the oldest syntax, `DELIMITERS ','` comes before WITH.
      $.OPTION(() => {
        $.OPTION1(() => $.CONSUME(K.using));
        const offset = $.CONSUME(K.delimiters).startOffset;
        written.push({ name: 'delimiter', value: valueOf($.CONSUME(T.StringLiteral)), offset });
      });
      $.OPTION2(() => $.CONSUME(K.with));
      $.OR([
        {
          GATE: () => $.isNext(T.LeftParen),
          ALT: () => $.SUBRULE(rules.listedOptions, { ARGS: [written] }),
        },
        { ALT: () => $.SUBRULE(rules.oldOptions, { ARGS: [written] }) },
      ]);
    },

    listedOptions: (written: WrittenOption[] = []): void => {
      $.CONSUME(T.LeftParen);
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const token = $.CONSUME(T.ColumnLabel);
          const value = $.OPTION(() => $.SUBRULE(rules.copyOptionValue));
          written.push({ name: valueOf(token), value, offset: token.startOffset });
        },
      });
      $.CONSUME(T.RightParen);
    },

    copyOptionValue: (): OptionValue =>
      $.OR<OptionValue>([
        { ALT: () => $.SUBRULE(optionRules.plainValue) },
        { ALT: () => ($.CONSUME(T.Star), '*') },
        { ALT: () => $.SUBRULE(nameRules.parenthesizedNames) },
      ]),

    /** Parses the pre-9.0 options, which have no parentheses and can come in any order. */
    oldOptions: (written: WrittenOption[] = []): void => {
      $.MANY(() => {
        const offset = $.RECORDING_PHASE ? 0 : $.here();
        const option = $.OR<NamedValue>([
          { ALT: () => ($.CONSUME(K.binary), { name: 'format', value: 'binary' }) },
          { ALT: () => ($.CONSUME(K.csv), { name: 'format', value: 'csv' }) },
          { ALT: () => ($.CONSUME(K.freeze), { name: 'freeze', value: undefined }) },
          { ALT: () => ($.CONSUME(K.header), { name: 'header', value: undefined }) },
          { ALT: () => $.SUBRULE(rules.oldTexts) },
          { ALT: () => $.SUBRULE(rules.oldForce) },
        ]);
        written.push({ ...option, offset });
      });
    },

    /** DELIMITER, NULL, QUOTE, ESCAPE and ENCODING with their strings. */
    oldTexts: (): NamedValue => {
      const name = $.OR<string>([
        { ALT: () => ($.CONSUME(K.delimiter), 'delimiter') },
        { ALT: () => ($.CONSUME(K.null), 'null') },
        { ALT: () => ($.CONSUME(K.quote), 'quote') },
        { ALT: () => ($.CONSUME(K.escape), 'escape') },
        { ALT: () => ($.CONSUME(K.encoding), 'encoding') },
      ]);
      $.OPTION(() => $.CONSUME(K.as));
      return { name, value: valueOf($.CONSUME(T.StringLiteral)) };
    },

    /** FORCE QUOTE, FORCE NOT NULL, FORCE NULL */
    oldForce: (): NamedValue => {
      $.CONSUME(K.force);
      const name = $.OR<string>([
        { ALT: () => ($.CONSUME(K.quote), 'force_quote') },
        { ALT: () => ($.CONSUME(K.not), $.CONSUME(K.null), 'force_not_null') },
        { ALT: () => ($.CONSUME1(K.null), 'force_null') },
      ]);
      const value = $.OR1<OptionValue>([
        { ALT: () => ($.CONSUME(T.Star), '*') },
        { ALT: () => $.SUBRULE(nameRules.identifierList) },
      ]);
      return { name, value };
    },
  });

  dispatch.addStatement(rules.copy);
}

function optionsOf($: Parser, written: readonly WrittenOption[]): CopyOptions {
  const options = defaultCopyOptions();
  const seen = new Set<string>();
  for (const option of written) {
    if (seen.has(option.name)) throw $.errorAt(option.offset, 'conflicting or redundant options');
    seen.add(option.name);
    setOption($, options, option);
  }
  return options;
}

function setOption($: Parser, options: Options, { name, value, offset }: WrittenOption): void {
  const text = typeof value === 'string' ? value : undefined;
  const columns = typeof value === 'object' ? value : undefined;
  switch (name) {
    case 'format':
      options.format = formatOf($, text, offset);
      return;
    case 'delimiter':
    case 'null':
    case 'default':
    case 'quote':
    case 'escape':
    case 'encoding':
      if (text === undefined) throw $.errorAt(offset, `${name} requires a parameter`);
      options[name] = text;
      return;
    case 'header':
      options.header = text === 'match' ? 'match' : booleanOf($, name, text, offset);
      return;
    case 'on_error':
      options.onError = choiceOf($, { name, value, offset }, ['stop', 'ignore']);
      return;
    case 'log_verbosity':
      options.logVerbosity = choiceOf($, { name, value, offset }, ['default', 'verbose', 'silent']);
      return;
    case 'reject_limit':
      if (text === undefined) throw $.errorAt(offset, `${name} requires a numeric value`);
      options.rejectLimit = text;
      return;
    case 'freeze':
      options.freeze = booleanOf($, name, text, offset);
      return;
    case 'force_quote':
      options.forceQuote = value === '*' ? '*' : columnsOf($, name, columns, offset);
      return;
    case 'force_not_null':
      options.forceNotNull = value === '*' ? '*' : columnsOf($, name, columns, offset);
      return;
    case 'force_null':
      options.forceNull = value === '*' ? '*' : columnsOf($, name, columns, offset);
      return;
    default:
      throw $.errorAt(offset, `option "${name}" not recognized`);
  }
}

function formatOf($: Parser, text: string | undefined, offset: number): 'text' | 'csv' | 'binary' {
  if (text === 'text' || text === 'csv' || text === 'binary') return text;
  const message = `COPY format "${text ?? ''}" not recognized`;
  const position = errorPosition($.source, offset);
  throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, { position });
}

function choiceOf<const T>(
  $: Parser,
  { name, value, offset }: WrittenOption,
  choices: readonly T[],
): T {
  if (typeof value !== 'string') throw $.errorAt(offset, `${name} requires a parameter`);
  const found = choices.find((choice) => choice === value.toLowerCase());
  if (found !== undefined) return found;
  const message = `COPY ${name.toUpperCase()} "${value}" not recognized`;
  throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message).at($.source, offset);
}

function booleanOf($: Parser, name: string, text: string | undefined, offset: number): boolean {
  switch (text?.toLowerCase()) {
    case undefined:
    case 'true':
    case 'on':
    case '1':
      return true;
    case 'false':
    case 'off':
    case '0':
      return false;
    default:
      throw $.errorAt(offset, `${name} requires a Boolean value`);
  }
}

function columnsOf(
  $: Parser,
  name: string,
  columns: readonly Identifier[] | undefined,
  offset: number,
): readonly Identifier[] {
  if (columns !== undefined) return columns;
  const message = `argument to option "${name}" must be a list of column names`;
  const position = errorPosition($.source, offset);
  throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, { position });
}

export function defaultCopyOptions(): Options {
  return {
    format: undefined,
    delimiter: undefined,
    null: undefined,
    header: undefined,
    quote: undefined,
    escape: undefined,
    encoding: undefined,
    freeze: false,
    forceQuote: [],
    forceNotNull: [],
    forceNull: [],
  };
}
