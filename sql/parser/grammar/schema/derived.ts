/**
 * The grammar of CREATE AGGREGATE, CREATE OPERATOR and CREATE CAST, and of references to these objects in ALTER and
 * DROP.
 */
import type { CreateCast, DefinitionOption } from '../../ast/ast-derived.ts';
import { CAST_NAME } from '../../ast/ast-derived.ts';
import type { FunctionName } from '../../ast/ast-roles.ts';
import type { ParameterDefinition, RoutineWord } from '../../ast/ast-routine.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import type { QualifiedName, TypeName } from '../../ast/ast.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import { TriggerGrammar } from './trigger.ts';
import { notSupported } from '../../../errors/sql-error.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

export abstract class DerivedGrammar extends TriggerGrammar {
  protected abstract readonly parameterDefinition: Rule<ParameterDefinition>;

  protected readonly createAggregate: Rule<Statement, [position: number, orReplace: boolean]> =
    this.RULE('createAggregate', (position: number, orReplace: boolean): Statement => {
      this.CONSUME(K.aggregate);
      const name = this.SUBRULE(this.qualifiedName);
      const parameters = this.OPTION({
        GATE: () => this.LA(3).tokenType !== T.Equals,
        DEF: () => this.SUBRULE(this.aggregateParameters),
      });
      const options = this.SUBRULE(this.definitionOptions);
      return { kind: 'create aggregate', orReplace, name, parameters, options, position };
    });

  protected readonly aggregateParameters: Rule<ParameterDefinition[]> = this.RULE(
    'aggregateParameters',
    () => {
      const parameters: ParameterDefinition[] = [];
      this.CONSUME(T.LeftParen);
      this.OR([
        { ALT: () => this.CONSUME(T.Star) },
        {
          ALT: () =>
            this.MANY_SEP({
              SEP: T.Comma,
              DEF: () => parameters.push(this.SUBRULE(this.parameterDefinition)),
            }),
        },
      ]);
      if (!this.RECORDING_PHASE && this.isNext(K.order)) {
        throw notSupported('user-defined ordered-set aggregates are not supported');
      }
      this.CONSUME(T.RightParen);
      return parameters;
    },
  );

  protected readonly definitionOptions: Rule<DefinitionOption[]> = this.RULE(
    'definitionOptions',
    () => {
      const options: DefinitionOption[] = [];
      this.CONSUME(T.LeftParen);
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const name = valueOf(this.CONSUME(T.ColumnLabel));
          const value = this.OPTION(
            () => (this.CONSUME(T.Equals), this.SUBRULE(this.definitionValue)),
          );
          options.push({ ...value, name });
        },
      });
      this.CONSUME(T.RightParen);
      return options;
    },
  );

  protected readonly definitionValue: Rule<Omit<DefinitionOption, 'name'>> = this.RULE(
    'definitionValue',
    () =>
      this.OR<Omit<DefinitionOption, 'name'>>([
        { ALT: () => ({ text: valueOf(this.CONSUME(T.StringLiteral)) }) },
        {
          GATE: () =>
            [T.IntegerLiteral, T.DecimalLiteral].some((n) => this.isNext(n) || this.isSecond(n)),
          ALT: () => ({ text: this.SUBRULE(this.signedNumber) }),
        },
        { ALT: () => ({ text: valueOf(this.CONSUME(T.InfixOperator)) }) },
        { ALT: () => ({ text: valueOf(this.CONSUME(K.true)) }) },
        { ALT: () => ({ text: valueOf(this.CONSUME(K.false)) }) },
        {
          GATE: () => this.isNext(K.operator) && this.isSecond(T.LeftParen),
          ALT: () => ({ text: this.SUBRULE(this.operatorName).symbol }),
        },
        { ALT: () => ({ named: this.SUBRULE(this.typeName) }) },
      ]),
  );

  protected readonly createOperator: Rule<Statement, [position: number]> = this.RULE(
    'createOperator',
    (position: number): Statement => {
      this.CONSUME(K.operator);
      const name = this.SUBRULE(this.operatorSymbol);
      const options = this.SUBRULE(this.definitionOptions);
      return { kind: 'create operator', name, options, position };
    },
  );

  /** `+`, `public.+` */
  protected readonly operatorSymbol: Rule<QualifiedName> = this.RULE('operatorSymbol', () => {
    const position = this.here();
    const schema = this.OPTION(() => {
      const token = this.CONSUME(T.ColumnName);
      this.CONSUME(T.Dot);
      return valueOf(token);
    });
    return { catalog: undefined, schema, name: valueOf(this.CONSUME(T.InfixOperator)), position };
  });

  /** `+ (a, b)`, `- (NONE, b)` */
  protected readonly operatorWithTypes: Rule<FunctionName> = this.RULE('operatorWithTypes', () => {
    const name = this.SUBRULE(this.operatorSymbol);
    this.CONSUME(T.LeftParen);
    const left = this.OR<TypeName[]>([
      { ALT: () => (this.CONSUME(K.none), []) },
      { ALT: () => [this.SUBRULE(this.typeName)] },
    ]);
    this.CONSUME(T.Comma);
    const right = this.SUBRULE1(this.typeName);
    this.CONSUME(T.RightParen);
    return { name, args: [...this.list(left), right] };
  });

  /** `(a AS b)` */
  protected readonly castTypes: Rule<Pick<CreateCast, 'from' | 'to'>> = this.RULE(
    'castTypes',
    () => {
      this.CONSUME(T.LeftParen);
      const from = this.SUBRULE(this.typeName);
      this.CONSUME(K.as);
      const to = this.SUBRULE1(this.typeName);
      this.CONSUME(T.RightParen);
      return { from, to };
    },
  );

  protected readonly createCast: Rule<Statement, [position: number]> = this.RULE(
    'createCast',
    (position: number): Statement => {
      this.CONSUME(K.cast);
      const { from, to } = this.SUBRULE(this.castTypes);
      const by = this.OR<CreateCast['by']>([
        { ALT: () => (this.CONSUME(K.without), this.CONSUME(K.function), 'nothing') },
        {
          ALT: () => {
            this.CONSUME(K.with);
            return this.OR1<CreateCast['by']>([
              { ALT: () => (this.CONSUME(K.inout), 'inout') },
              { ALT: () => (this.CONSUME1(K.function), this.SUBRULE(this.functionName)) },
            ]);
          },
        },
      ]);
      const context = this.OPTION(() => {
        this.CONSUME(K.as);
        return this.OR2<CreateCast['context']>([
          { ALT: () => (this.CONSUME(K.implicit), 'implicit') },
          { ALT: () => (this.CONSUME(K.assignment), 'assignment') },
        ]);
      });
      return { kind: 'create cast', from, to, by, context: context ?? 'explicit', position };
    },
  );

  protected readonly routineWord: Rule<RoutineWord> = this.RULE('routineWord', () =>
    this.OR<RoutineWord>([
      { ALT: () => this.SUBRULE(this.functionWord) as RoutineWord },
      { ALT: () => (this.CONSUME(K.aggregate), 'aggregate') },
      { ALT: () => (this.CONSUME(K.operator), 'operator') },
      { ALT: () => (this.CONSUME(K.cast), 'cast') },
    ]),
  );

  /** Parses the name and argument types that identify a routine, operator or cast in ALTER or DROP. */
  protected readonly routineTarget: Rule<FunctionName, [word: string]> = this.RULE(
    'routineTarget',
    (word: string) =>
      this.OR<FunctionName>([
        { GATE: () => word === 'operator', ALT: () => this.SUBRULE(this.operatorWithTypes) },
        {
          GATE: () => word === 'cast',
          ALT: () => {
            const { from, to } = this.SUBRULE(this.castTypes);
            return { name: CAST_NAME, args: [from, to] };
          },
        },
        {
          GATE: () => word !== 'operator' && word !== 'cast',
          ALT: () => this.SUBRULE(this.functionName),
        },
      ]),
  );
}
