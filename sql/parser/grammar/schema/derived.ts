/** The grammar of CREATE AGGREGATE, CREATE OPERATOR and CREATE CAST. Their ALTER and DROP are in `routine.ts`. */
import { notSupported } from '../../../errors/sql-error.ts';
import type { CreateCast, DefinitionOption } from '../../ast/ast-derived.ts';
import type { ParameterDefinition } from '../../ast/ast-routine.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar, isPermanent } from '../dispatch.ts';
import { expressionGrammar } from '../expressions/expression.ts';
import { typeNameGrammar } from '../expressions/type-names.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { optionGrammar } from './options.ts';
import { routineGrammar } from './routine.ts';
import { isOperatorGroupNext, signatureGrammar } from './signatures.ts';

export function derivedGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const expressionRules = $.use(expressionGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const routineRules = $.use(routineGrammar);
  const signatureRules = $.use(signatureGrammar);
  const typeNameRules = $.use(typeNameGrammar);

  const rules = $.rules({
    createAggregate: (position: number, orReplace: boolean): Statement => {
      $.CONSUME(K.aggregate);
      const name = $.SUBRULE(nameRules.qualifiedName);
      const parameters = $.OPTION({
        GATE: () => $.LA(3).tokenType !== T.Equals,
        DEF: () => $.SUBRULE(rules.aggregateParameters),
      });
      const options = $.SUBRULE(rules.definitionOptions);
      return { kind: 'create aggregate', orReplace, name, parameters, options, position };
    },

    aggregateParameters: (): ParameterDefinition[] => {
      const parameters: ParameterDefinition[] = [];
      $.CONSUME(T.LeftParen);
      $.OR([
        { ALT: () => $.CONSUME(T.Star) },
        {
          ALT: () =>
            $.MANY_SEP({
              SEP: T.Comma,
              DEF: () => parameters.push($.SUBRULE(routineRules.parameterDefinition)),
            }),
        },
      ]);
      if (!$.RECORDING_PHASE && $.isNext(K.order)) {
        throw notSupported('user-defined ordered-set aggregates are not supported');
      }
      $.CONSUME(T.RightParen);
      return parameters;
    },

    definitionOptions: (): DefinitionOption[] => {
      const options: DefinitionOption[] = [];
      $.CONSUME(T.LeftParen);
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const name = valueOf($.CONSUME(T.ColumnLabel));
          const value = $.OPTION(() => ($.CONSUME(T.Equals), $.SUBRULE(rules.definitionValue)));
          options.push({ ...value, name });
        },
      });
      $.CONSUME(T.RightParen);
      return options;
    },

    definitionValue: (): Omit<DefinitionOption, 'name'> =>
      $.OR<Omit<DefinitionOption, 'name'>>([
        { ALT: () => ({ text: valueOf($.CONSUME(T.StringLiteral)) }) },
        {
          GATE: () =>
            [T.IntegerLiteral, T.DecimalLiteral].some((n) => $.isNext(n) || $.isSecond(n)),
          ALT: () => ({ text: $.SUBRULE(optionRules.signedNumber) }),
        },
        { ALT: () => ({ text: valueOf($.CONSUME(T.InfixOperator)) }) },
        { ALT: () => ({ text: valueOf($.CONSUME(K.true)) }) },
        { ALT: () => ({ text: valueOf($.CONSUME(K.false)) }) },
        {
          GATE: () => $.isNext(K.operator) && $.isSecond(T.LeftParen),
          ALT: () => ({ text: $.SUBRULE(expressionRules.operatorName).symbol }),
        },
        { ALT: () => ({ named: $.SUBRULE(typeNameRules.typeName) }) },
      ]),

    createOperator: (position: number): Statement => {
      $.CONSUME(K.operator);
      const name = $.SUBRULE(signatureRules.operatorSymbol);
      const options = $.SUBRULE(rules.definitionOptions);
      return { kind: 'create operator', name, options, position };
    },

    createCast: (position: number): Statement => {
      $.CONSUME(K.cast);
      const { from, to } = $.SUBRULE(signatureRules.castTypes);
      const by = $.OR<CreateCast['by']>([
        { ALT: () => ($.CONSUME(K.without), $.CONSUME(K.function), 'nothing') },
        {
          ALT: () => {
            $.CONSUME(K.with);
            return $.OR1<CreateCast['by']>([
              { ALT: () => ($.CONSUME(K.inout), 'inout') },
              { ALT: () => ($.CONSUME1(K.function), $.SUBRULE(signatureRules.functionName)) },
            ]);
          },
        },
      ]);
      const context = $.OPTION(() => {
        $.CONSUME(K.as);
        return $.OR2<CreateCast['context']>([
          { ALT: () => ($.CONSUME(K.implicit), 'implicit') },
          { ALT: () => ($.CONSUME(K.assignment), 'assignment') },
        ]);
      });
      return { kind: 'create cast', from, to, by, context: context ?? 'explicit', position };
    },
  });

  dispatch.addCreate(rules.createAggregate, isPermanent);
  dispatch.addCreate(rules.createCast, isPermanent);
  dispatch.addCreate(
    rules.createOperator,
    (persistence, orReplace) => isPermanent(persistence) && !orReplace && !isOperatorGroupNext($),
  );
}
