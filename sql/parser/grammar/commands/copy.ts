/**
 * The grammar of COPY. Options can use the current syntax, `WITH (FORMAT csv, HEADER)`, or the syntax from before
 * PostgreSQL 9.0, `WITH CSV HEADER`.
 */
import type { RowStatement } from '../../ast/ast-change.ts';
import type { Identifier, QualifiedName, Query } from '../../ast/ast.ts';
import type { Copy, CopyOptions, Statement } from '../../ast/ast-statement.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import { errorPosition, SqlError } from '../../../errors/sql-error.ts';
import { SessionGrammar } from './session.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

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

type OptionsRule = Rule<void, [written: WrittenOption[]]>;

interface CopySubject {
  readonly table: QualifiedName | undefined;
  readonly columns: readonly Identifier[];
  readonly query: Query | RowStatement | undefined;
}

export abstract class CopyGrammar extends SessionGrammar {
  protected readonly copy: Rule<Statement> = this.RULE('copy', (): Statement => {
    const position = this.CONSUME(K.copy).startOffset;
    const written: WrittenOption[] = [];
    this.OPTION(() => {
      written.push({ name: 'format', value: 'binary', offset: this.CONSUME(K.binary).startOffset });
      if (!this.RECORDING_PHASE && this.isNext(T.LeftParen)) throw this.syntaxErrorAt(this.LA(1));
    });
    const subject = this.SUBRULE(this.copySubject);
    const direction = this.OR<'from' | 'to'>([
      { ALT: () => (this.CONSUME(K.from), 'from') },
      { ALT: () => (this.CONSUME(K.to), 'to') },
    ]);
    if (!this.RECORDING_PHASE && direction === 'from' && subject.table === undefined) {
      throw this.syntaxErrorAt(this.LA(0));
    }
    const target = this.SUBRULE(this.copyTarget);
    this.SUBRULE(this.copyOptions, { ARGS: [written] });
    const options = this.RECORDING_PHASE ? noOptions() : this.#optionsOf(written);
    const where = this.OPTION2({
      GATE: () => direction === 'from',
      DEF: () => this.SUBRULE(this.whereClause),
    });
    return { kind: 'copy', direction, ...subject, target, options, where, position };
  });

  protected readonly copySubject: Rule<CopySubject> = this.RULE('copySubject', (): CopySubject =>
    this.OR<CopySubject>([
      {
        ALT: () => {
          this.CONSUME(T.LeftParen);
          const query = this.SUBRULE(this.dataStatement);
          this.CONSUME(T.RightParen);
          return { table: undefined, columns: [], query };
        },
      },
      {
        ALT: () => {
          const table = this.SUBRULE(this.qualifiedName);
          const columns = this.OPTION(() => this.SUBRULE(this.parenthesizedNames)) ?? [];
          return { table, columns, query: undefined };
        },
      },
    ]),
  );

  protected readonly copyTarget: Rule<Copy['target']> = this.RULE(
    'copyTarget',
    (): Copy['target'] =>
      this.OR<Copy['target']>([
        { ALT: () => (this.CONSUME(K.stdin), 'stdio') },
        { ALT: () => (this.CONSUME(K.stdout), 'stdio') },
        { ALT: () => (this.CONSUME(T.StringLiteral), 'file') },
        {
          ALT: () => {
            this.CONSUME(K.program);
            this.CONSUME1(T.StringLiteral);
            return 'program';
          },
        },
      ]),
  );

  protected readonly copyOptions: OptionsRule = this.RULE(
    'copyOptions',
    (written: WrittenOption[] = []): void => {
      // In the oldest syntax, `DELIMITERS ','` comes before WITH.
      this.OPTION(() => {
        this.OPTION1(() => this.CONSUME(K.using));
        const offset = this.CONSUME(K.delimiters).startOffset;
        written.push({ name: 'delimiter', value: valueOf(this.CONSUME(T.StringLiteral)), offset });
      });
      this.OPTION2(() => this.CONSUME(K.with));
      this.OR([
        {
          GATE: () => this.isNext(T.LeftParen),
          ALT: () => this.SUBRULE(this.listedOptions, { ARGS: [written] }),
        },
        { ALT: () => this.SUBRULE(this.oldOptions, { ARGS: [written] }) },
      ]);
    },
  );

  protected readonly listedOptions: OptionsRule = this.RULE(
    'listedOptions',
    (written: WrittenOption[] = []): void => {
      this.CONSUME(T.LeftParen);
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const token = this.CONSUME(T.ColumnLabel);
          const value = this.OPTION(() => this.SUBRULE(this.copyOptionValue));
          written.push({ name: valueOf(token), value, offset: token.startOffset });
        },
      });
      this.CONSUME(T.RightParen);
    },
  );

  protected readonly copyOptionValue: Rule<OptionValue> = this.RULE(
    'copyOptionValue',
    (): OptionValue =>
      this.OR<OptionValue>([
        { ALT: () => this.SUBRULE(this.plainValue) },
        { ALT: () => (this.CONSUME(T.Star), '*') },
        { ALT: () => this.SUBRULE(this.parenthesizedNames) },
      ]),
  );

  #optionsOf(written: readonly WrittenOption[]): CopyOptions {
    const options = noOptions();
    const seen = new Set<string>();
    for (const option of written) {
      if (seen.has(option.name))
        throw this.errorAt(option.offset, 'conflicting or redundant options');
      seen.add(option.name);
      this.#set(options, option);
    }
    return options;
  }

  #set(options: Options, { name, value, offset }: WrittenOption): void {
    const text = typeof value === 'string' ? value : undefined;
    const columns = typeof value === 'object' ? value : undefined;
    switch (name) {
      case 'format':
        options.format = this.#format(text, offset);
        return;
      case 'delimiter':
      case 'null':
      case 'quote':
      case 'escape':
      case 'encoding':
        if (text === undefined) throw this.errorAt(offset, `${name} requires a parameter`);
        options[name] = text;
        return;
      case 'header':
        options.header = text === 'match' ? 'match' : this.#boolean(name, text, offset);
        return;
      case 'freeze':
        options.freeze = this.#boolean(name, text, offset);
        return;
      case 'force_quote':
        options.forceQuote = value === '*' ? '*' : this.#columns(name, columns, offset);
        return;
      case 'force_not_null':
        options.forceNotNull = this.#columns(name, columns, offset);
        return;
      case 'force_null':
        options.forceNull = this.#columns(name, columns, offset);
        return;
      default:
        throw this.errorAt(offset, `option "${name}" not recognized`);
    }
  }

  #format(text: string | undefined, offset: number): 'text' | 'csv' | 'binary' {
    if (text === 'text' || text === 'csv' || text === 'binary') return text;
    const message = `COPY format "${text ?? ''}" not recognized`;
    const position = errorPosition(this.source, offset);
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, { position });
  }

  #boolean(name: string, text: string | undefined, offset: number): boolean {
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
        throw this.errorAt(offset, `${name} requires a Boolean value`);
    }
  }

  #columns(
    name: string,
    columns: readonly Identifier[] | undefined,
    offset: number,
  ): readonly Identifier[] {
    if (columns !== undefined) return columns;
    const message = `argument to option "${name}" must be a list of column names`;
    const position = errorPosition(this.source, offset);
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, { position });
  }

  /** Parses the pre-9.0 options, which have no parentheses and can come in any order. */
  protected readonly oldOptions: OptionsRule = this.RULE(
    'oldOptions',
    (written: WrittenOption[] = []): void => {
      this.MANY(() => {
        const offset = this.RECORDING_PHASE ? 0 : this.here();
        const option = this.OR<NamedValue>([
          { ALT: () => (this.CONSUME(K.binary), { name: 'format', value: 'binary' }) },
          { ALT: () => (this.CONSUME(K.csv), { name: 'format', value: 'csv' }) },
          { ALT: () => (this.CONSUME(K.freeze), { name: 'freeze', value: undefined }) },
          { ALT: () => (this.CONSUME(K.header), { name: 'header', value: undefined }) },
          { ALT: () => this.SUBRULE(this.oldTexts) },
          { ALT: () => this.SUBRULE(this.oldForce) },
        ]);
        written.push({ ...option, offset });
      });
    },
  );

  /** DELIMITER, NULL, QUOTE, ESCAPE and ENCODING with their strings. */
  protected readonly oldTexts: Rule<NamedValue> = this.RULE('oldTexts', (): NamedValue => {
    const name = this.OR<string>([
      { ALT: () => (this.CONSUME(K.delimiter), 'delimiter') },
      { ALT: () => (this.CONSUME(K.null), 'null') },
      { ALT: () => (this.CONSUME(K.quote), 'quote') },
      { ALT: () => (this.CONSUME(K.escape), 'escape') },
      { ALT: () => (this.CONSUME(K.encoding), 'encoding') },
    ]);
    this.OPTION(() => this.CONSUME(K.as));
    return { name, value: valueOf(this.CONSUME(T.StringLiteral)) };
  });

  /** FORCE QUOTE, FORCE NOT NULL, FORCE NULL */
  protected readonly oldForce: Rule<NamedValue> = this.RULE('oldForce', (): NamedValue => {
    this.CONSUME(K.force);
    return this.OR<NamedValue>([
      {
        ALT: () => {
          this.CONSUME(K.quote);
          const value = this.OR1<OptionValue>([
            { ALT: () => (this.CONSUME(T.Star), '*') },
            { ALT: () => this.SUBRULE(this.identifierList) },
          ]);
          return { name: 'force_quote', value };
        },
      },
      {
        ALT: () => {
          this.CONSUME(K.not);
          this.CONSUME(K.null);
          return { name: 'force_not_null', value: this.SUBRULE1(this.identifierList) };
        },
      },
      {
        ALT: () => {
          this.CONSUME1(K.null);
          return { name: 'force_null', value: this.SUBRULE2(this.identifierList) };
        },
      },
    ]);
  });
}

function noOptions(): Options {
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
