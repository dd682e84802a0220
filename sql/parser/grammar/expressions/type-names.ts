/**
 * The grammar of type names. Types with keyword syntax (chapter 8 of PostgreSQL's manual) are resolved to their catalog
 * names here. All other types have the form `[schema.]name[(modifiers)][[]]`.
 */
import type { IToken } from 'chevrotain';
import { SqlError, errorPosition } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { Expr, TypeName } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { forwardGrammar } from '../forward.ts';
import { toQualifiedName } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { literalOne } from '../../ast/nodes.ts';

type SimpleType = Omit<TypeName, 'arrayDimensions'>;

/** For an interval qualifier `a TO b`, the valid fields `b` for each field `a`. */
const SMALLER_FIELDS: Readonly<Record<string, readonly string[]>> = {
  year: ['month'],
  day: ['hour', 'minute', 'second'],
  hour: ['minute', 'second'],
  minute: ['second'],
};

export function typeNameGrammar($: Parser) {
  const forwardRules = $.use(forwardGrammar);

  const rules = $.rules({
    typeName: (): TypeName => {
      $.OPTION(() => {
        $.refuse($.CONSUME(K.setof).startOffset, 'SETOF');
      });
      const type = $.SUBRULE(rules.simpleType);
      let arrayDimensions = 0;
      let hasWord = false;
      // `int array[3]`, or `int[3][3]`.
      $.OPTION1(() => {
        $.CONSUME(K.array);
        arrayDimensions = 1;
        hasWord = true;
      });
      $.MANY(() => {
        $.CONSUME(T.LeftBracket);
        $.OPTION2(() => $.CONSUME(T.IntegerLiteral));
        $.CONSUME(T.RightBracket);
        if (!hasWord) arrayDimensions++;
      });
      const { schema, name, modifiers, intervalFields, position } = type;
      return { schema, name, modifiers, intervalFields, position, arrayDimensions };
    },

    simpleType: (): SimpleType =>
      $.OR([
        {
          // DOUBLE without PRECISION is an ordinary name.
          GATE: () => !$.isNext(K.double) || $.isSecond(K.precision),
          ALT: () => $.SUBRULE(rules.keywordType),
        },
        { ALT: () => $.SUBRULE(rules.genericType) },
      ]),

    /** Parses a type with keyword syntax, such as `double precision` or `timestamp with time zone`. */
    keywordType: (): SimpleType =>
      $.OR([
        {
          ALT: () => {
            const token = $.CONSUME(T.PlainTypeKeyword);
            return builtIn(T.PLAIN_TYPE_NAMES.get(valueOf(token)) ?? '', token, []);
          },
        },
        { ALT: () => $.SUBRULE(rules.floatType) },
        { ALT: () => $.SUBRULE(rules.doubleType) },
        { ALT: () => $.SUBRULE(rules.numericType) },
        { ALT: () => $.SUBRULE(rules.bitType) },
        { ALT: () => $.SUBRULE(rules.characterType) },
        { ALT: () => $.SUBRULE(rules.timeType) },
        { ALT: () => $.SUBRULE(rules.intervalType) },
      ]),

    typeModifiers: (): Expr[] => {
      $.CONSUME(T.LeftParen);
      const modifiers = $.SUBRULE(forwardRules.expressionList);
      $.CONSUME(T.RightParen);
      return modifiers;
    },

    floatType: (): SimpleType => {
      const token = $.CONSUME(K.float);
      let bits: number | undefined;
      let position = 0;
      $.OPTION(() => {
        $.CONSUME(T.LeftParen);
        const digits = $.CONSUME(T.IntegerLiteral);
        bits = Number(valueOf(digits));
        position = digits.startOffset;
        $.CONSUME(T.RightParen);
      });
      if ($.RECORDING_PHASE || bits === undefined) return builtIn('float8', token, []);
      if (bits < 1 || bits > 53) {
        const limit = bits < 1 ? 'at least 1 bit' : 'less than 54 bits';
        const message = `precision for type float must be ${limit}`;
        throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, {
          position: errorPosition($.source, position),
        });
      }
      return builtIn(bits <= 24 ? 'float4' : 'float8', token, []);
    },

    doubleType: (): SimpleType => {
      const token = $.CONSUME(K.double);
      $.CONSUME(K.precision);
      return builtIn('float8', token, []);
    },

    numericType: (): SimpleType => {
      const token = $.OR([
        { ALT: () => $.CONSUME(K.numeric) },
        { ALT: () => $.CONSUME(K.decimal) },
        { ALT: () => $.CONSUME(K.dec) },
      ]);
      const modifiers = $.OPTION(() => $.SUBRULE(rules.typeModifiers)) ?? [];
      return builtIn('numeric', token, modifiers);
    },

    bitType: (): SimpleType => {
      const token = $.CONSUME(K.bit);
      const varying = $.OPTION(() => $.CONSUME(K.varying));
      const modifiers = $.OPTION1(() => $.SUBRULE(rules.typeModifiers));
      if (varying !== undefined) return builtIn('varbit', token, modifiers ?? []);
      return builtIn('bit', token, modifiers ?? [literalOne(token.startOffset)]);
    },

    characterType: (): SimpleType => {
      const position = $.here();
      $.OPTION(() => $.CONSUME(K.national));
      let isVarying = false as boolean;
      const token = $.OR([
        { ALT: () => $.CONSUME(K.character) },
        { ALT: () => $.CONSUME(K.char) },
        { ALT: () => $.CONSUME(K.nchar) },
        {
          ALT: () => {
            isVarying = true;
            return $.CONSUME(K.varchar);
          },
        },
      ]);
      $.OPTION1({
        GATE: () => !isVarying,
        DEF: () => {
          $.CONSUME(K.varying);
          isVarying = true;
        },
      });
      const modifiers = $.OPTION2(() => $.SUBRULE(rules.typeModifiers));
      const type = isVarying
        ? builtIn('varchar', token, modifiers ?? [])
        : builtIn('bpchar', token, modifiers ?? [literalOne(token.startOffset)]);
      return { ...type, position };
    },

    timeType: (): SimpleType => {
      const token = $.OR([{ ALT: () => $.CONSUME(K.timestamp) }, { ALT: () => $.CONSUME(K.time) }]);
      const modifiers = $.OPTION(() => $.SUBRULE(rules.typeModifiers)) ?? [];
      let withZone = false as boolean;
      // WITH or WITHOUT may also start the clause after the type, so check that TIME follows.
      $.OPTION1({
        GATE: () => $.isSecond(K.time),
        DEF: () => {
          withZone = $.OR1([
            {
              ALT: () => {
                $.CONSUME(K.with);
                return true;
              },
            },
            {
              ALT: () => {
                $.CONSUME(K.without);
                return false;
              },
            },
          ]);
          $.CONSUME1(K.time);
          $.CONSUME(K.zone);
        },
      });
      return builtIn(valueOf(token) + (withZone ? 'tz' : ''), token, modifiers);
    },

    /** Parses INTERVAL with either a seconds precision or a field qualifier. */
    intervalType: (): SimpleType => {
      const token = $.CONSUME(K.interval);
      const modifiers = $.OPTION(() => $.SUBRULE(rules.typeModifiers));
      const intervalFields = $.OPTION1({
        GATE: () => modifiers === undefined,
        DEF: () => $.SUBRULE(rules.intervalFields),
      });
      return { ...builtIn('interval', token, modifiers ?? []), intervalFields };
    },

    /** Parses a field qualifier such as `DAY TO SECOND(3)`, and returns it as lower-case text. */
    intervalFields: (): string => {
      const first = $.SUBRULE(rules.intervalField, { ARGS: [undefined] });
      const last = $.OPTION({
        GATE: () => SMALLER_FIELDS[first] !== undefined,
        DEF: () => {
          $.CONSUME(K.to);
          return $.SUBRULE1(rules.intervalField, { ARGS: [first] });
        },
      });
      return last === undefined ? first : `${first} to ${last}`;
    },

    /** Parses one interval field. After TO, `after` is the first field of the qualifier and restricts the choices. */
    intervalField: (after: string | undefined): string => {
      const isNext = (field: string) => (): boolean =>
        after === undefined || SMALLER_FIELDS[after]?.includes(field) === true;
      return $.OR([
        { GATE: isNext('year'), ALT: () => valueOf($.CONSUME(K.year)) },
        { GATE: isNext('month'), ALT: () => valueOf($.CONSUME(K.month)) },
        { GATE: isNext('day'), ALT: () => valueOf($.CONSUME(K.day)) },
        { GATE: isNext('hour'), ALT: () => valueOf($.CONSUME(K.hour)) },
        { GATE: isNext('minute'), ALT: () => valueOf($.CONSUME(K.minute)) },
        {
          GATE: isNext('second'),
          ALT: () => {
            let field = valueOf($.CONSUME(K.second));
            $.OPTION(() => {
              $.CONSUME(T.LeftParen);
              field += `(${valueOf($.CONSUME(T.IntegerLiteral))})`;
              $.CONSUME(T.RightParen);
            });
            return field;
          },
        },
      ]);
    },

    genericType: (): SimpleType => {
      const token = $.CONSUME(T.TypeFunctionName);
      const parts = [valueOf(token)];
      $.MANY(() => {
        $.CONSUME(T.Dot);
        parts.push(valueOf($.CONSUME(T.ColumnLabel)));
      });
      const modifiers = $.OPTION(() => $.SUBRULE(rules.typeModifiers)) ?? [];
      const { schema, name, position } = toQualifiedName($, parts, token.startOffset);
      return { schema, name, modifiers, intervalFields: undefined, position };
    },
  });
  return rules;
}

function builtIn(name: string, token: IToken, modifiers: readonly Expr[]): SimpleType {
  const position = token.startOffset;
  return { schema: 'pg_catalog', name, modifiers, intervalFields: undefined, position };
}
