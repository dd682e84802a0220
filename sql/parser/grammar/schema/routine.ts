/**
 * The grammar of CREATE, ALTER and DROP for functions and procedures, and of DO and CALL. A routine's body is kept as
 * text and compiled when it is needed.
 */
import type { TokenType } from 'chevrotain';
import type { FunctionName } from '../../ast/ast-roles.ts';
import type {
  CreateRoutine,
  ParameterDefinition,
  ParameterMode,
  RoutineOption,
  TypeOfColumn,
} from '../../ast/ast-routine.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import type { TypeName } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { sessionGrammar } from '../commands/session.ts';
import { dispatchGrammar, isPermanent } from '../dispatch.ts';
import { expressionGrammar } from '../expressions/expression.ts';
import { typeNameGrammar } from '../expressions/type-names.ts';
import { nameGrammar, toQualifiedName } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { queryGrammar } from '../queries/query.ts';
import { optionGrammar } from './options.ts';
import { isOperatorGroupNext, signatureGrammar } from './signatures.ts';

type Result = Pick<CreateRoutine, 'result' | 'returnsSet' | 'parameters'>;

/** Keywords that can follow a one-word type, so the word before them is not a parameter name. */
const KEYWORDS_AFTER_TYPE: ReadonlySet<TokenType> = new Set([K.array, K.default]);

export function routineGrammar($: Parser) {
  const dispatch = $.use(dispatchGrammar);
  const expressionRules = $.use(expressionGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const queryRules = $.use(queryGrammar);
  const sessionRules = $.use(sessionGrammar);
  const signatureRules = $.use(signatureGrammar);
  const typeNameRules = $.use(typeNameGrammar);

  const rules = $.rules({
    createRoutine: (position: number, orReplace: boolean): Statement => {
      const word = $.OR<CreateRoutine['word']>([
        { ALT: () => ($.CONSUME(K.function), 'function') },
        { ALT: () => ($.CONSUME(K.procedure), 'procedure') },
      ]);
      const name = $.SUBRULE(rules.routineName);
      const own = $.SUBRULE(rules.parameterDefinitions);
      const returns = $.OPTION({
        GATE: () => word === 'function' && !$.isSecond(K.null),
        DEF: () => $.SUBRULE(rules.returnsClause),
      });
      const options = $.SUBRULE(rules.routineOptions);
      const standardBody = $.OPTION1(() => $.SUBRULE(rules.standardBody));
      return {
        kind: 'create routine',
        word,
        orReplace,
        name,
        parameters: [...$.list(own), ...$.list(returns?.parameters ?? [])],
        result: returns?.result,
        returnsSet: returns?.returnsSet ?? false,
        options,
        standardBody,
        position,
      };
    },

    /** Parses a routine name. Unlike a table name, it can be a keyword such as LEFT. */
    routineName: (): CreateRoutine['name'] => {
      const position = $.here();
      return $.OR([
        { ALT: () => $.SUBRULE(nameRules.qualifiedName) },
        { ALT: () => toQualifiedName($, [valueOf($.CONSUME(T.TypeFunctionKeyword))], position) },
      ]);
    },

    parameterDefinitions: (): ParameterDefinition[] => {
      const parameters: ParameterDefinition[] = [];
      $.CONSUME(T.LeftParen);
      $.MANY_SEP({
        SEP: T.Comma,
        DEF: () => parameters.push($.SUBRULE(rules.parameterDefinition)),
      });
      $.CONSUME(T.RightParen);
      return parameters;
    },

    parameterDefinition: (): ParameterDefinition => {
      const before = $.OPTION(() => $.SUBRULE(rules.parameterMode));
      const name = $.OPTION1({
        GATE: () => isParameterNameNext($),
        DEF: () => valueOf($.CONSUME(T.TypeFunctionName)),
      });
      const behind = $.OPTION2({
        GATE: () => before === undefined,
        DEF: () => $.SUBRULE1(rules.parameterMode),
      });
      const type = $.SUBRULE(rules.parameterType);
      const value = $.OPTION3(() => {
        $.OR([{ ALT: () => $.CONSUME(K.default) }, { ALT: () => $.CONSUME(T.Equals) }]);
        return $.SUBRULE(expressionRules.expr);
      });
      return { name, mode: before ?? behind ?? 'in', type, default: value };
    },

    parameterMode: (): ParameterMode =>
      $.OR<ParameterMode>([
        {
          ALT: () => {
            $.CONSUME(K.in);
            return $.OPTION(() => $.CONSUME1(K.out)) === undefined ? 'in' : 'inout';
          },
        },
        { ALT: () => ($.CONSUME(K.out), 'out') },
        { ALT: () => ($.CONSUME(K.inout), 'inout') },
        { ALT: () => ($.CONSUME(K.variadic), 'variadic') },
      ]),

    parameterType: (): TypeName | TypeOfColumn =>
      $.OR<TypeName | TypeOfColumn>([
        {
          GATE: () => isTypeOfColumnNext($),
          ALT: () => {
            const position = $.here();
            const parts = $.SUBRULE(nameRules.dottedName);
            $.CONSUME(T.Percent);
            $.CONSUME(K.type);
            return { parts, position };
          },
        },
        { ALT: () => $.SUBRULE(typeNameRules.typeName) },
      ]),

    returnsClause: (): Result => {
      $.CONSUME(K.returns);
      return $.OR<Result>([
        {
          ALT: () => {
            $.CONSUME(K.table);
            const columns = $.list($.SUBRULE(rules.parameterDefinitions));
            const parameters = columns.map((column) => ({ ...column, mode: 'table' as const }));
            return { result: undefined, returnsSet: true, parameters };
          },
        },
        {
          ALT: () => {
            const returnsSet = $.OPTION(() => $.CONSUME(K.setof)) !== undefined;
            return { result: $.SUBRULE(rules.parameterType), returnsSet, parameters: [] };
          },
        },
      ]);
    },

    routineOptions: (): RoutineOption[] => {
      const options: RoutineOption[] = [];
      $.MANY(() => options.push($.SUBRULE(rules.routineOption)));
      return options;
    },

    routineOption: (): RoutineOption => {
      const position = $.here();
      const volatility = (value: 'immutable' | 'stable' | 'volatile'): RoutineOption => {
        return { kind: 'volatility', value, position };
      };
      return $.OR<RoutineOption>([
        { ALT: () => ({ kind: 'as', value: $.SUBRULE(rules.routineBody), position }) },
        { ALT: () => ({ kind: 'language', value: $.SUBRULE(rules.language), position }) },
        { ALT: () => ($.CONSUME(K.immutable), volatility('immutable')) },
        { ALT: () => ($.CONSUME(K.stable), volatility('stable')) },
        { ALT: () => ($.CONSUME(K.volatile), volatility('volatile')) },
        { ALT: () => ({ kind: 'strict', value: $.SUBRULE(rules.strictness), position }) },
        { ALT: () => ({ kind: 'security definer', value: $.SUBRULE(rules.security), position }) },
        {
          ALT: () => {
            const value = $.OPTION(() => $.CONSUME(K.not)) === undefined;
            $.CONSUME(K.leakproof);
            return { kind: 'leakproof', value, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.parallel);
            return { kind: 'parallel', value: $.SUBRULE(nameRules.identifier).name, position };
          },
        },
        {
          ALT: () => {
            const kind = $.OR1<'cost' | 'rows'>([
              { ALT: () => ($.CONSUME(K.cost), 'cost') },
              { ALT: () => ($.CONSUME(K.rows), 'rows') },
            ]);
            return { kind, value: Number($.SUBRULE(optionRules.signedNumber)), position };
          },
        },
        { ALT: () => $.SUBRULE(rules.routineSetting) },
      ]);
    },

    routineBody: (): string[] => {
      const texts: string[] = [];
      $.CONSUME(K.as);
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => texts.push(valueOf($.CONSUME(T.StringLiteral))),
      });
      return texts;
    },

    language: (): string => {
      $.CONSUME(K.language);
      return $.OR([
        { ALT: () => valueOf($.CONSUME(T.NonReservedWord)) },
        { ALT: () => valueOf($.CONSUME(T.StringLiteral)) },
      ]);
    },

    strictness: (): boolean => {
      if ($.OPTION(() => $.CONSUME(K.strict)) !== undefined && !$.RECORDING_PHASE) {
        return true;
      }
      const isStrict = $.OR([
        { ALT: () => ($.CONSUME(K.called), false) },
        { ALT: () => ($.CONSUME(K.returns), $.CONSUME(K.null), true) },
      ]);
      $.CONSUME(K.on);
      $.CONSUME1(K.null);
      $.CONSUME(K.input);
      return isStrict;
    },

    /** Returns true for SECURITY DEFINER and false for SECURITY INVOKER. */
    security: (): boolean => {
      $.OPTION(() => $.CONSUME(K.external));
      $.CONSUME(K.security);
      return $.OR([
        { ALT: () => ($.CONSUME(K.definer), true) },
        { ALT: () => ($.CONSUME(K.invoker), false) },
      ]);
    },

    routineSetting: (): RoutineOption => {
      const position = $.here();
      const setting = (value: Statement): RoutineOption => {
        if (value.kind === 'set' || value.kind === 'reset') return { kind: 'set', value, position };
        if ($.RECORDING_PHASE) return { kind: 'set from current', value: '', position };
        throw $.errorAt(position, 'syntax error at or near "SET"');
      };
      return $.OR<RoutineOption>([
        {
          GATE: () => isFromCurrentNext($),
          ALT: () => {
            $.CONSUME(K.set);
            const value = $.SUBRULE(sessionRules.settingName);
            $.CONSUME(K.from);
            $.CONSUME(K.current);
            return { kind: 'set from current', value, position };
          },
        },
        { ALT: () => setting($.SUBRULE(sessionRules.set)) },
        { ALT: () => setting($.SUBRULE(sessionRules.resetVariable)) },
      ]);
    },

    standardBody: (): string => {
      const start = $.here();
      $.OR([
        { ALT: () => $.SUBRULE(rules.returnStatement) },
        {
          ALT: () => {
            $.CONSUME(K.begin);
            $.CONSUME(K.atomic);
            $.MANY(() => {
              $.OPTION(() =>
                $.OR1<unknown>([
                  { ALT: () => $.SUBRULE1(rules.returnStatement) },
                  { ALT: () => $.SUBRULE(queryRules.dataStatement) },
                ]),
              );
              $.CONSUME(T.Semicolon);
            });
            $.CONSUME(K.end);
          },
        },
      ]);
      // A `$n` in the body is a parameter of the routine. Finish parsing the body, then reset the statement's parameter
      // count.
      if (!$.RECORDING_PHASE) $.parseDeferredParts();
      $.beginStatement();
      return $.source.slice(start, $.consumedEnd());
    },

    returnStatement: (): void => {
      $.CONSUME(K.return);
      $.SUBRULE(expressionRules.expr);
    },

    alterRoutine: (position: number): Statement => {
      const word = $.SUBRULE(signatureRules.routineWord);
      const target = $.SUBRULE(signatureRules.routineTarget, { ARGS: [word] });
      const move = $.OPTION({
        GATE: () => !$.isNext(K.set) || $.isSecond(K.schema),
        DEF: () => $.SUBRULE(optionRules.objectMove),
      });
      const options = $.SUBRULE(rules.routineOptions);
      $.OPTION1(() => $.CONSUME(K.restrict));
      if (!$.RECORDING_PHASE && (move === undefined) === (options.length === 0)) {
        throw $.syntaxErrorAt($.LA(1));
      }
      return { kind: 'alter routine', word, target, move, options, position };
    },

    dropRoutine: (position: number): Statement => {
      const word = $.SUBRULE(signatureRules.routineWord);
      const ifExists = $.SUBRULE(optionRules.ifExists);
      const targets: FunctionName[] = [];
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => targets.push($.SUBRULE(signatureRules.routineTarget, { ARGS: [word] })),
      });
      const cascade = $.SUBRULE(optionRules.dropBehavior);
      return { kind: 'drop routine', word, ifExists, targets, cascade, position };
    },

    doBlock: (): Statement => {
      const position = $.CONSUME(K.do).startOffset;
      const before = $.OPTION(() => $.SUBRULE(rules.language));
      const body = valueOf($.CONSUME(T.StringLiteral));
      const behind = $.OPTION1({
        GATE: () => before === undefined,
        DEF: () => $.SUBRULE1(rules.language),
      });
      return { kind: 'do', language: before ?? behind ?? 'plpgsql', body, position };
    },

    callStatement: (): Statement => {
      const position = $.CONSUME(K.call).startOffset;
      const first = $.LA(1);
      const call = $.SUBRULE(expressionRules.expr);
      if (call.kind === 'function call') return { kind: 'call', call, position };
      if ($.RECORDING_PHASE) return { kind: 'checkpoint', position };
      throw $.syntaxErrorAt(call.kind === 'column ref' ? $.LA(1) : first);
    },
  });

  dispatch.addCreate(rules.createRoutine, isPermanent);
  dispatch.addAlter(rules.alterRoutine, () => !isOperatorGroupNext($));
  dispatch.addDrop(rules.dropRoutine, () => !isOperatorGroupNext($));
  dispatch.addStatement(rules.doBlock);
  dispatch.addStatement(rules.callStatement);
  return rules;
}

function isParameterNameNext($: Parser): boolean {
  const second = $.LA(2).tokenType;
  if (KEYWORDS_AFTER_TYPE.has(second) || second === K.precision) return false;
  return second.CATEGORIES?.includes(T.ColumnLabel) === true;
}

function isTypeOfColumnNext($: Parser): boolean {
  let at = 2;
  while ($.LA(at).tokenType === T.Dot) at += 2;
  return at > 2 && $.LA(at).tokenType === T.Percent;
}

function isFromCurrentNext($: Parser): boolean {
  let at = 3;
  while ($.LA(at).tokenType === T.Dot) at += 2;
  return $.LA(at).tokenType === K.from;
}
