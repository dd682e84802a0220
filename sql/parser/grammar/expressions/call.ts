/**
 * The grammar of function calls. Calls with special syntax, such as EXTRACT and TRIM, are rewritten to ordinary calls
 * as in PostgreSQL. See `FunctionCall` in `ast.ts`.
 */
import type { IToken } from 'chevrotain';
import type { Expr, FunctionCall, SortItem } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { forwardGrammar } from '../forward.ts';
import { toQualifiedName } from '../names.ts';
import { valueOf } from '../parser.ts';
import { typeNameGrammar } from './type-names.ts';
import { isSqlJsonAggregate, isSqlJsonName } from '../../ast/json-calls.ts';
import { JsonClauseReader, isQueryArgument } from './json-clauses.ts';
import type { Parser } from '../parser.ts';
import { POWER, builtInCall, expressionGrammar, normalFormOf } from './expression.ts';
import { windowGrammar } from './window.ts';
import { xmlGrammar } from './xml.ts';
import { literalOne, plainCall } from '../../ast/nodes.ts';

type Arguments = Pick<
  FunctionCall,
  'args' | 'argNames' | 'isStar' | 'isDistinct' | 'isVariadic' | 'orderBy' | 'json'
>;

const NO_ARGUMENTS: Arguments = {
  args: [],
  argNames: [],
  isStar: false,
  isDistinct: false,
  isVariadic: false,
  orderBy: [],
};

export function callGrammar($: Parser) {
  const expressionRules = $.use(expressionGrammar);
  const forwardRules = $.use(forwardGrammar);
  const windowRules = $.use(windowGrammar);
  const xmlRules = $.use(xmlGrammar);
  const { typeName } = $.use(typeNameGrammar);

  /** Parses the arguments of a call that has the name of an SQL/JSON function. They may still be ordinary ones. */
  const jsonArguments = (name: string, isTable: boolean): Arguments => {
    const reader = new JsonClauseReader($, {
      expr: expressionRules.expr,
      orderBy: windowRules.orderBy,
      query: forwardRules.query,
      typeName,
    });
    if (name === 'json_array' && isQueryArgument($))
      return { ...NO_ARGUMENTS, ...reader.arrayOfQuery() };
    const isEmpty = $.isNext(T.RightParen) || $.isNext(K.returning);
    const args: Arguments = isEmpty ? NO_ARGUMENTS : $.SUBRULE(rules.callArguments);
    const isOrdinary =
      args.isStar || args.isDistinct || args.isVariadic || args.argNames.length > 0;
    if (isOrdinary || $.isNext(T.RightParen) || (name === 'json_table' && !isTable)) return args;
    return { ...args, ...reader.rest(name, args) };
  };

  const rules = $.rules({
    /**
     * Parses a call from its opening parenthesis through its OVER clause. With `isTable`, the call is in FROM and ends
     * after its arguments.
     */
    callTail: (parts: readonly string[], position: number, isTable = false): FunctionCall => {
      $.CONSUME(T.LeftParen);
      const word = $.RECORDING_PHASE || parts.length > 1 ? '' : (parts[0] ?? '');
      const args = isSqlJsonName(word)
        ? jsonArguments(word, isTable)
        : ($.OPTION(() => $.SUBRULE(rules.callArguments)) ?? NO_ARGUMENTS);
      $.CONSUME(T.RightParen);
      const { json } = args;
      const isComplete = isTable || (json !== undefined && !isSqlJsonAggregate(word));
      const withinGroup =
        $.OPTION1({
          GATE: () => !isTable && json === undefined,
          DEF: () => $.SUBRULE(rules.withinGroup, { ARGS: [args] }),
        }) ?? [];
      const filter = $.OPTION2({
        GATE: () => !isComplete && $.isSecond(T.LeftParen),
        DEF: () => $.SUBRULE(rules.filterClause),
      });
      const over = $.OPTION3({
        GATE: () => !isComplete,
        DEF: () => $.SUBRULE(windowRules.overClause),
      });
      const { schema, name } = toQualifiedName($, parts, position);
      const call: FunctionCall = {
        kind: 'function call',
        schema,
        name,
        args: args.args,
        argNames: args.argNames,
        isStar: args.isStar,
        isDistinct: args.isDistinct,
        isVariadic: args.isVariadic,
        orderBy: args.orderBy,
        withinGroup,
        filter,
        over,
        position,
      };
      return json === undefined ? call : { ...call, schema: 'pg_catalog', json };
    },

    callArguments: (): Arguments =>
      $.OR<Arguments>([
        {
          ALT: () => {
            $.CONSUME(T.Star);
            return { ...NO_ARGUMENTS, isStar: true };
          },
        },
        {
          ALT: () => {
            let isDistinct = false;
            $.OPTION(() => {
              isDistinct = $.OR1([
                { ALT: () => ($.CONSUME(K.distinct), true) },
                { ALT: () => ($.CONSUME(K.all), false) },
              ]);
            });
            const list = $.SUBRULE(rules.argumentList);
            const orderBy = $.OPTION1(() => $.SUBRULE(windowRules.orderBy)) ?? [];
            return { ...list, isStar: false, isDistinct, orderBy };
          },
        },
      ]),

    argumentList: (): Pick<FunctionCall, 'args' | 'argNames' | 'isVariadic'> => {
      const args: Expr[] = [];
      const names: (string | undefined)[] = [];
      let isVariadic = false;
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          // A VARIADIC argument must be the last one, so report the comma after it.
          if (isVariadic && !$.RECORDING_PHASE) throw $.syntaxErrorAt($.LA(0));
          $.OPTION(() => {
            $.CONSUME(K.variadic);
            isVariadic = true;
          });
          const name = $.OPTION1({
            GATE: () => $.isSecond(T.ColonEquals) || $.isSecond(T.EqualsGreater),
            DEF: () => $.SUBRULE(rules.argumentName),
          });
          names.push(name);
          args.push($.SUBRULE(expressionRules.expr));
        },
      });
      const isNamed = names.some((name) => name !== undefined);
      return { args, argNames: isNamed ? names : [], isVariadic };
    },

    argumentName: (): string => {
      const name = valueOf($.CONSUME(T.TypeFunctionName));
      $.OR([{ ALT: () => $.CONSUME(T.ColonEquals) }, { ALT: () => $.CONSUME(T.EqualsGreater) }]);
      return name;
    },

    withinGroup: (args: Arguments): SortItem[] => {
      const position = $.CONSUME(K.within).startOffset;
      $.CONSUME(K.group);
      $.CONSUME(T.LeftParen);
      const items = $.SUBRULE(windowRules.orderBy);
      $.CONSUME(T.RightParen);
      if ($.RECORDING_PHASE) return items;
      const others = {
        'multiple ORDER BY clauses': args.orderBy.length > 0,
        DISTINCT: args.isDistinct,
        VARIADIC: args.isVariadic,
      };
      for (const [other, exists] of Object.entries(others)) {
        if (exists) throw $.errorAt(position, `cannot use ${other} with WITHIN GROUP`);
      }
      return items;
    },

    filterClause: (): Expr => {
      $.CONSUME(K.filter);
      $.CONSUME(T.LeftParen);
      $.CONSUME(K.where);
      const filter = $.SUBRULE(expressionRules.expr);
      $.CONSUME(T.RightParen);
      return filter;
    },

    /**
     * Parses a call with special syntax, such as COALESCE, EXTRACT or TRIM. The keyword must be followed by a
     * parenthesis.
     */
    specialCall: (): Expr =>
      $.OR<Expr>([
        { ALT: () => $.SUBRULE(rules.listCall) },
        { ALT: () => $.SUBRULE(rules.nullIfCall) },
        { ALT: () => $.SUBRULE(rules.existsCall) },
        { ALT: () => $.SUBRULE(rules.rowCall) },
        { ALT: () => $.SUBRULE(rules.extractCall) },
        { ALT: () => $.SUBRULE(rules.positionCall) },
        { ALT: () => $.SUBRULE(rules.substringCall) },
        { ALT: () => $.SUBRULE(rules.overlayCall) },
        { ALT: () => $.SUBRULE(rules.trimCall) },
        { ALT: () => $.SUBRULE(rules.normalizeCall) },
        { ALT: () => $.SUBRULE(rules.groupingCall) },
        { ALT: () => $.SUBRULE(xmlRules.xmlCall) },
        { ALT: () => $.SUBRULE(rules.refusedCall) },
      ]),

    listCall: (): Expr => {
      const position = $.here();
      const kind = $.OR<'coalesce' | 'greatest' | 'least'>([
        { ALT: () => ($.CONSUME(K.coalesce), 'coalesce') },
        { ALT: () => ($.CONSUME(K.greatest), 'greatest') },
        { ALT: () => ($.CONSUME(K.least), 'least') },
      ]);
      $.CONSUME(T.LeftParen);
      const operands = $.SUBRULE(expressionRules.expressionList);
      $.CONSUME(T.RightParen);
      return { kind, operands, position };
    },

    nullIfCall: (): Expr => {
      const position = $.CONSUME(K.nullif).startOffset;
      $.CONSUME(T.LeftParen);
      const left = $.SUBRULE(expressionRules.expr);
      $.CONSUME(T.Comma);
      const right = $.SUBRULE1(expressionRules.expr);
      $.CONSUME(T.RightParen);
      return { kind: 'nullif', left, right, position };
    },

    existsCall: (): Expr => {
      const position = $.CONSUME(K.exists).startOffset;
      $.CONSUME(T.LeftParen);
      const query = $.SUBRULE(forwardRules.query);
      $.CONSUME(T.RightParen);
      return { kind: 'exists', query, position };
    },

    rowCall: (): Expr => {
      const position = $.CONSUME(K.row).startOffset;
      $.CONSUME(T.LeftParen);
      const fields = $.OPTION(() => $.SUBRULE(expressionRules.expressionList)) ?? [];
      $.CONSUME(T.RightParen);
      return { kind: 'row', fields, position };
    },

    extractCall: (): Expr => {
      const position = $.CONSUME(K.extract).startOffset;
      $.CONSUME(T.LeftParen);
      const field = $.OR([
        { ALT: () => $.CONSUME(T.Identifier) },
        { ALT: () => $.CONSUME(T.StringLiteral) },
        { ALT: () => $.CONSUME(K.year) },
        { ALT: () => $.CONSUME(K.month) },
        { ALT: () => $.CONSUME(K.day) },
        { ALT: () => $.CONSUME(K.hour) },
        { ALT: () => $.CONSUME(K.minute) },
        { ALT: () => $.CONSUME(K.second) },
      ]);
      $.CONSUME(K.from);
      const source = $.SUBRULE(expressionRules.expr);
      $.CONSUME(T.RightParen);
      const name: Expr = { kind: 'string', value: valueOf(field), position: field.startOffset };
      return builtInCall('extract', [name, source], position);
    },

    /** `POSITION(a IN b)` becomes `position(b, a)`. */
    positionCall: (): Expr => {
      const position = $.CONSUME(K.position).startOffset;
      $.CONSUME(T.LeftParen);
      const part = $.SUBRULE(expressionRules.expression, { ARGS: [POWER.is, true] });
      $.CONSUME(K.in);
      const whole = $.SUBRULE1(expressionRules.expression, { ARGS: [POWER.is, true] });
      $.CONSUME(T.RightParen);
      return builtInCall('position', [whole, part], position);
    },

    substringCall: (): Expr => {
      const token = $.CONSUME(K.substring);
      $.CONSUME(T.LeftParen);
      const args = [$.SUBRULE(expressionRules.expr)];
      let from: Expr | undefined;
      let length: Expr | undefined;
      $.OPTION(() => {
        $.OR([
          {
            ALT: () => {
              $.CONSUME(K.from);
              from = $.SUBRULE1(expressionRules.expr);
              length = $.OPTION1(() => ($.CONSUME(K.for), $.SUBRULE2(expressionRules.expr)));
            },
          },
          {
            ALT: () => {
              $.CONSUME1(K.for);
              length = $.SUBRULE3(expressionRules.expr);
              from = $.OPTION2(() => ($.CONSUME1(K.from), $.SUBRULE4(expressionRules.expr)));
            },
          },
          {
            ALT: () => {
              $.AT_LEAST_ONE(() => {
                $.CONSUME(T.Comma);
                args.push($.SUBRULE5(expressionRules.expr));
              });
            },
          },
          {
            ALT: () => {
              const position = $.CONSUME(K.similar).startOffset;
              const pattern = $.SUBRULE6(expressionRules.expr);
              $.CONSUME(K.escape);
              from = builtInCall(
                'similar_to_escape',
                [pattern, $.SUBRULE7(expressionRules.expr)],
                position,
              );
            },
          },
        ]);
      });
      $.CONSUME(T.RightParen);
      if ((from ?? length) === undefined) return searchedCall('substring', args, token);
      if (length !== undefined) args.push(from ?? literalOne(token.startOffset));
      else if (from !== undefined) args.push(from);
      if (length !== undefined) args.push(length);
      return builtInCall('substring', args, token.startOffset);
    },

    overlayCall: (): Expr => {
      const token = $.CONSUME(K.overlay);
      $.CONSUME(T.LeftParen);
      const args = [$.SUBRULE(expressionRules.expr)];
      let isPlain = false as boolean;
      $.OR([
        {
          ALT: () => {
            $.CONSUME(K.placing);
            args.push($.SUBRULE1(expressionRules.expr));
            $.CONSUME(K.from);
            args.push($.SUBRULE2(expressionRules.expr));
            $.OPTION(() => {
              $.CONSUME(K.for);
              args.push($.SUBRULE3(expressionRules.expr));
            });
          },
        },
        {
          ALT: () => {
            $.CONSUME(T.Comma);
            isPlain = true;
            args.push(...$.list($.SUBRULE(expressionRules.expressionList)));
          },
        },
      ]);
      $.CONSUME(T.RightParen);
      return isPlain
        ? searchedCall('overlay', args, token)
        : builtInCall('overlay', args, token.startOffset);
    },

    trimCall: (): Expr => {
      const position = $.CONSUME(K.trim).startOffset;
      $.CONSUME(T.LeftParen);
      let name = 'btrim';
      $.OPTION(() => {
        name = $.OR([
          { ALT: () => ($.CONSUME(K.both), 'btrim') },
          { ALT: () => ($.CONSUME(K.leading), 'ltrim') },
          { ALT: () => ($.CONSUME(K.trailing), 'rtrim') },
        ]);
      });
      let args: Expr[] = [];
      $.OPTION1(() => {
        args = $.SUBRULE(expressionRules.expressionList);
      });
      $.OPTION2(() => {
        $.CONSUME(K.from);
        const source = $.SUBRULE1(expressionRules.expressionList);
        args = [...$.list(source), ...$.list(args)];
      });
      $.CONSUME(T.RightParen);
      return builtInCall(name, args, position);
    },

    normalizeCall: (): Expr => {
      const position = $.CONSUME(K.normalize).startOffset;
      $.CONSUME(T.LeftParen);
      const text = $.SUBRULE(expressionRules.expr);
      const form = $.OPTION(() => {
        $.CONSUME(T.Comma);
        return $.SUBRULE(expressionRules.normalForm);
      });
      $.CONSUME(T.RightParen);
      return builtInCall('normalize', [text, normalFormOf(form, position)], position);
    },

    groupingCall: (): Expr => {
      const position = $.CONSUME(K.grouping).startOffset;
      $.CONSUME(T.LeftParen);
      const args = $.SUBRULE(expressionRules.expressionList);
      $.CONSUME(T.RightParen);
      return { kind: 'grouping', args, position };
    },

    refusedCall: (): Expr => {
      const token = $.OR([
        { ALT: () => $.CONSUME(K.treat) },
        { ALT: () => $.CONSUME(K.xmlexists) },
        { ALT: () => $.CONSUME(K.xmlpi) },
        { ALT: () => $.CONSUME(K.xmlroot) },
      ]);
      $.refuse(token.startOffset, valueOf(token).toUpperCase());
      return { kind: 'null', position: token.startOffset };
    },
  });
  return rules;
}

/**
 * Builds the call for a special-syntax function that was written with ordinary arguments. Its name is resolved through
 * the search path instead of in `pg_catalog`.
 */
function searchedCall(name: string, args: readonly Expr[], token: IToken): Expr {
  return plainCall(undefined, name, args, token.startOffset);
}
