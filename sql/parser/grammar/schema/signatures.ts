/** The grammar of references to routines, operators and casts in ALTER, DROP, GRANT and COMMENT. */
import { CAST_NAME } from '../../ast/ast-derived.ts';
import type { CreateCast } from '../../ast/ast-derived.ts';
import type { FunctionName } from '../../ast/ast-roles.ts';
import type { RoutineWord } from '../../ast/ast-routine.ts';
import type { QualifiedName, TypeName } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { typeNameGrammar } from '../expressions/type-names.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';

const ARGUMENT_MODES: ReadonlySet<string> = new Set(['in', 'out', 'inout', 'variadic']);

export function signatureGrammar($: Parser) {
  const nameRules = $.use(nameGrammar);
  const typeNameRules = $.use(typeNameGrammar);

  const rules = $.rules({
    routineWord: (): RoutineWord =>
      $.OR<RoutineWord>([
        { ALT: () => $.SUBRULE(rules.functionWord) as RoutineWord },
        { ALT: () => ($.CONSUME(K.aggregate), 'aggregate') },
        { ALT: () => ($.CONSUME(K.operator), 'operator') },
        { ALT: () => ($.CONSUME(K.cast), 'cast') },
      ]),

    /** Parses the name and argument types that identify a routine, operator or cast in ALTER or DROP. */
    routineTarget: (word: string): FunctionName =>
      $.OR<FunctionName>([
        { GATE: () => word === 'operator', ALT: () => $.SUBRULE(rules.operatorWithTypes) },
        {
          GATE: () => word === 'cast',
          ALT: () => {
            const { from, to } = $.SUBRULE(rules.castTypes);
            return { name: CAST_NAME, args: [from, to] };
          },
        },
        {
          GATE: () => word !== 'operator' && word !== 'cast',
          ALT: () => $.SUBRULE(rules.functionName),
        },
      ]),

    /** `+`, `public.+` */
    operatorSymbol: (): QualifiedName => {
      const position = $.here();
      const schema = $.OPTION(() => {
        const token = $.CONSUME(T.ColumnName);
        $.CONSUME(T.Dot);
        return valueOf(token);
      });
      return { catalog: undefined, schema, name: valueOf($.CONSUME(T.InfixOperator)), position };
    },

    /** `+ (a, b)`, `- (NONE, b)` */
    operatorWithTypes: (): FunctionName => {
      const name = $.SUBRULE(rules.operatorSymbol);
      $.CONSUME(T.LeftParen);
      const left = $.OR<TypeName[]>([
        { ALT: () => ($.CONSUME(K.none), []) },
        { ALT: () => [$.SUBRULE(typeNameRules.typeName)] },
      ]);
      $.CONSUME(T.Comma);
      const right = $.SUBRULE1(typeNameRules.typeName);
      $.CONSUME(T.RightParen);
      return { name, args: [...$.list(left), right] };
    },

    /** `(a AS b)` */
    castTypes: (): Pick<CreateCast, 'from' | 'to'> => {
      $.CONSUME(T.LeftParen);
      const from = $.SUBRULE(typeNameRules.typeName);
      $.CONSUME(K.as);
      const to = $.SUBRULE1(typeNameRules.typeName);
      $.CONSUME(T.RightParen);
      return { from, to };
    },

    functionWord: (): string =>
      $.OR<string>([
        { ALT: () => valueOf($.CONSUME(K.function)) },
        { ALT: () => valueOf($.CONSUME(K.procedure)) },
        { ALT: () => valueOf($.CONSUME(K.routine)) },
      ]),

    functionName: (): FunctionName => {
      const name = $.SUBRULE(nameRules.qualifiedName);
      const args = $.OPTION(() => $.SUBRULE(rules.argumentTypes));
      return { name, args };
    },

    /**
     * Parses a list such as `(a integer, variadic text[])` into its types, or returns '*' for `(*)`. Parameter names
     * and OUT parameters are dropped, because they do not identify the function.
     */
    argumentTypes: (): readonly TypeName[] | '*' => {
      $.CONSUME(T.LeftParen);
      const types: TypeName[] = [];
      let isStar = false as boolean;
      $.OR([
        {
          ALT: () => {
            $.CONSUME(T.Star);
            isStar = true;
          },
        },
        {
          ALT: () =>
            $.MANY_SEP({
              SEP: T.Comma,
              DEF: () => {
                const mode = $.OPTION({
                  GATE: () => ARGUMENT_MODES.has(valueOf($.LA(1))),
                  DEF: () => $.CONSUME(T.ColumnLabel),
                });
                $.OPTION1({
                  GATE: () => isNameNext($),
                  DEF: () => $.CONSUME1(T.ColumnLabel),
                });
                const type = $.SUBRULE(typeNameRules.typeName);
                if (mode === undefined || valueOf(mode) !== 'out') types.push(type);
              },
            }),
        },
      ]);
      $.CONSUME(T.RightParen);
      return isStar ? '*' : types;
    },
  });
  return rules;
}

/**
 * Checks whether a parameter name precedes the type. Two consecutive words are a name and a type, unless the first is
 * a type keyword or the second is ARRAY.
 */
function isNameNext($: Parser): boolean {
  const [first, second] = [$.LA(1).tokenType, $.LA(2).tokenType];
  if (first.CATEGORIES?.includes(T.TypeKeyword) === true || second === K.array) return false;
  return second === T.Identifier || second.CATEGORIES?.includes(T.ColumnLabel) === true;
}

/** Checks for OPERATOR CLASS and OPERATOR FAMILY, which are different objects than OPERATOR. */
export function isOperatorGroupNext($: Parser): boolean {
  return $.isNext(K.operator) && ($.isSecond(K.class) || $.isSecond(K.family));
}
