/**
 * The grammar of CREATE, ALTER and DROP for functions and procedures, and of DO and CALL. A routine's body is kept as
 * text and compiled when it is needed.
 */
import type { TokenType } from 'chevrotain';
import type { TypeName } from '../../ast/ast.ts';
import type { FunctionName } from '../../ast/ast-roles.ts';
import type {
  CreateRoutine,
  ParameterDefinition,
  ParameterMode,
  RoutineOption,
  TypeOfColumn,
} from '../../ast/ast-routine.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import { DerivedGrammar } from './derived.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

type Result = Pick<CreateRoutine, 'result' | 'returnsSet' | 'parameters'>;

const OBJECTS: ReadonlySet<TokenType> = new Set([
  K.function,
  K.procedure,
  K.routine,
  K.aggregate,
  K.cast,
  K.trigger,
  K.constraint,
]);
/** Keywords that can follow a one-word type, so the word before them is not a parameter name. */
const KEYWORDS_AFTER_TYPE: ReadonlySet<TokenType> = new Set([K.array, K.default]);

export abstract class RoutineGrammar extends DerivedGrammar {
  /**
   * Checks whether the words after CREATE, ALTER or DROP start a statement about a routine, operator, cast or trigger.
   */
  protected isRoutineSecond(): boolean {
    // OPERATOR CLASS and OPERATOR FAMILY are different statements.
    if (this.isSecond(K.operator)) return ![K.class, K.family].includes(this.LA(3).tokenType);
    return OBJECTS.has(this.LA(this.isSecond(K.or) ? 4 : 2).tokenType);
  }

  protected readonly routineStatement: Rule<Statement> = this.RULE('routineStatement', () => {
    const position = this.here();
    return this.OR<Statement>([
      {
        ALT: () => {
          this.CONSUME(K.create);
          const replace = this.OPTION(() => (this.CONSUME(K.or), this.CONSUME(K.replace)));
          const opening: { ARGS: [number, boolean] } = { ARGS: [position, replace !== undefined] };
          return this.OR1([
            { ALT: () => this.SUBRULE(this.createRoutine, opening) },
            { ALT: () => this.SUBRULE(this.createTrigger, opening) },
            { ALT: () => this.SUBRULE(this.createAggregate, opening) },
            { ALT: () => this.SUBRULE(this.createOperator, { ARGS: [position] }) },
            { ALT: () => this.SUBRULE(this.createCast, { ARGS: [position] }) },
          ]);
        },
      },
      {
        ALT: () => {
          this.CONSUME(K.alter);
          return this.OR2([
            { ALT: () => this.SUBRULE(this.alterRoutine, { ARGS: [position] }) },
            { ALT: () => this.SUBRULE(this.renameTrigger, { ARGS: [position] }) },
          ]);
        },
      },
      {
        ALT: () => {
          this.CONSUME(K.drop);
          return this.OR3([
            { ALT: () => this.SUBRULE(this.dropRoutine, { ARGS: [position] }) },
            { ALT: () => this.SUBRULE(this.dropTrigger, { ARGS: [position] }) },
          ]);
        },
      },
    ]);
  });

  protected readonly createRoutine: Rule<Statement, [position: number, orReplace: boolean]> =
    this.RULE('createRoutine', (position: number, orReplace: boolean): Statement => {
      const word = this.OR<CreateRoutine['word']>([
        { ALT: () => (this.CONSUME(K.function), 'function') },
        { ALT: () => (this.CONSUME(K.procedure), 'procedure') },
      ]);
      const name = this.SUBRULE(this.routineName);
      const own = this.SUBRULE(this.parameterDefinitions);
      const returns = this.OPTION({
        GATE: () => word === 'function' && !this.isSecond(K.null),
        DEF: () => this.SUBRULE(this.returnsClause),
      });
      const options = this.SUBRULE(this.routineOptions);
      const standardBody = this.OPTION1(() => this.SUBRULE(this.standardBody));
      return {
        kind: 'create routine',
        word,
        orReplace,
        name,
        parameters: [...this.list(own), ...this.list(returns?.parameters ?? [])],
        result: returns?.result,
        returnsSet: returns?.returnsSet ?? false,
        options,
        standardBody,
        position,
      };
    });

  /** Parses a routine name. Unlike a table name, it can be a keyword such as LEFT. */
  protected readonly routineName: Rule<CreateRoutine['name']> = this.RULE('routineName', () => {
    const position = this.here();
    return this.OR([
      { ALT: () => this.SUBRULE(this.qualifiedName) },
      { ALT: () => this.toQualifiedName([valueOf(this.CONSUME(T.TypeFunctionKeyword))], position) },
    ]);
  });

  protected readonly parameterDefinitions: Rule<ParameterDefinition[]> = this.RULE(
    'parameterDefinitions',
    () => {
      const parameters: ParameterDefinition[] = [];
      this.CONSUME(T.LeftParen);
      this.MANY_SEP({
        SEP: T.Comma,
        DEF: () => parameters.push(this.SUBRULE(this.parameterDefinition)),
      });
      this.CONSUME(T.RightParen);
      return parameters;
    },
  );

  protected readonly parameterDefinition: Rule<ParameterDefinition> = this.RULE(
    'parameterDefinition',
    () => {
      const before = this.OPTION(() => this.SUBRULE(this.parameterMode));
      const name = this.OPTION1({
        GATE: () => this.#isParameterNameNext(),
        DEF: () => valueOf(this.CONSUME(T.TypeFunctionName)),
      });
      const behind = this.OPTION2({
        GATE: () => before === undefined,
        DEF: () => this.SUBRULE1(this.parameterMode),
      });
      const type = this.SUBRULE(this.parameterType);
      const value = this.OPTION3(() => {
        this.OR([{ ALT: () => this.CONSUME(K.default) }, { ALT: () => this.CONSUME(T.Equals) }]);
        return this.SUBRULE(this.expr);
      });
      return { name, mode: before ?? behind ?? 'in', type, default: value };
    },
  );

  #isParameterNameNext(): boolean {
    const second = this.LA(2).tokenType;
    if (KEYWORDS_AFTER_TYPE.has(second) || second === K.precision) return false;
    return second.CATEGORIES?.includes(T.ColumnLabel) === true;
  }

  protected readonly parameterMode: Rule<ParameterMode> = this.RULE('parameterMode', () =>
    this.OR<ParameterMode>([
      {
        ALT: () => {
          this.CONSUME(K.in);
          return this.OPTION(() => this.CONSUME1(K.out)) === undefined ? 'in' : 'inout';
        },
      },
      { ALT: () => (this.CONSUME(K.out), 'out') },
      { ALT: () => (this.CONSUME(K.inout), 'inout') },
      { ALT: () => (this.CONSUME(K.variadic), 'variadic') },
    ]),
  );

  protected readonly parameterType: Rule<TypeName | TypeOfColumn> = this.RULE('parameterType', () =>
    this.OR<TypeName | TypeOfColumn>([
      {
        GATE: () => this.#isTypeOfColumnNext(),
        ALT: () => {
          const position = this.here();
          const parts = this.SUBRULE(this.dottedName);
          this.CONSUME(T.Percent);
          this.CONSUME(K.type);
          return { parts, position };
        },
      },
      { ALT: () => this.SUBRULE(this.typeName) },
    ]),
  );

  #isTypeOfColumnNext(): boolean {
    let at = 2;
    while (this.LA(at).tokenType === T.Dot) at += 2;
    return at > 2 && this.LA(at).tokenType === T.Percent;
  }

  protected readonly returnsClause: Rule<Result> = this.RULE('returnsClause', () => {
    this.CONSUME(K.returns);
    return this.OR<Result>([
      {
        ALT: () => {
          this.CONSUME(K.table);
          const columns = this.list(this.SUBRULE(this.parameterDefinitions));
          const parameters = columns.map((column) => ({ ...column, mode: 'table' as const }));
          return { result: undefined, returnsSet: true, parameters };
        },
      },
      {
        ALT: () => {
          const returnsSet = this.OPTION(() => this.CONSUME(K.setof)) !== undefined;
          return { result: this.SUBRULE(this.parameterType), returnsSet, parameters: [] };
        },
      },
    ]);
  });

  protected readonly routineOptions: Rule<RoutineOption[]> = this.RULE('routineOptions', () => {
    const options: RoutineOption[] = [];
    this.MANY(() => options.push(this.SUBRULE(this.routineOption)));
    return options;
  });

  protected readonly routineOption: Rule<RoutineOption> = this.RULE('routineOption', () => {
    const position = this.here();
    const volatility = (value: 'immutable' | 'stable' | 'volatile'): RoutineOption => {
      return { kind: 'volatility', value, position };
    };
    return this.OR<RoutineOption>([
      { ALT: () => ({ kind: 'as', value: this.SUBRULE(this.routineBody), position }) },
      { ALT: () => ({ kind: 'language', value: this.SUBRULE(this.language), position }) },
      { ALT: () => (this.CONSUME(K.immutable), volatility('immutable')) },
      { ALT: () => (this.CONSUME(K.stable), volatility('stable')) },
      { ALT: () => (this.CONSUME(K.volatile), volatility('volatile')) },
      { ALT: () => ({ kind: 'strict', value: this.SUBRULE(this.strictness), position }) },
      { ALT: () => ({ kind: 'security definer', value: this.SUBRULE(this.security), position }) },
      {
        ALT: () => {
          const value = this.OPTION(() => this.CONSUME(K.not)) === undefined;
          this.CONSUME(K.leakproof);
          return { kind: 'leakproof', value, position };
        },
      },
      {
        ALT: () => {
          this.CONSUME(K.parallel);
          return { kind: 'parallel', value: this.SUBRULE(this.identifier).name, position };
        },
      },
      {
        ALT: () => {
          const kind = this.OR1<'cost' | 'rows'>([
            { ALT: () => (this.CONSUME(K.cost), 'cost') },
            { ALT: () => (this.CONSUME(K.rows), 'rows') },
          ]);
          return { kind, value: Number(this.SUBRULE(this.signedNumber)), position };
        },
      },
      { ALT: () => this.SUBRULE(this.routineSetting) },
    ]);
  });

  protected readonly routineBody: Rule<string[]> = this.RULE('routineBody', () => {
    const texts: string[] = [];
    this.CONSUME(K.as);
    this.AT_LEAST_ONE_SEP({
      SEP: T.Comma,
      DEF: () => texts.push(valueOf(this.CONSUME(T.StringLiteral))),
    });
    return texts;
  });

  protected readonly language: Rule<string> = this.RULE('language', () => {
    this.CONSUME(K.language);
    return this.OR([
      { ALT: () => valueOf(this.CONSUME(T.NonReservedWord)) },
      { ALT: () => valueOf(this.CONSUME(T.StringLiteral)) },
    ]);
  });

  protected readonly strictness: Rule<boolean> = this.RULE('strictness', () => {
    if (this.OPTION(() => this.CONSUME(K.strict)) !== undefined && !this.RECORDING_PHASE) {
      return true;
    }
    const isStrict = this.OR([
      { ALT: () => (this.CONSUME(K.called), false) },
      { ALT: () => (this.CONSUME(K.returns), this.CONSUME(K.null), true) },
    ]);
    this.CONSUME(K.on);
    this.CONSUME1(K.null);
    this.CONSUME(K.input);
    return isStrict;
  });

  /** Returns true for SECURITY DEFINER and false for SECURITY INVOKER. */
  protected readonly security: Rule<boolean> = this.RULE('security', () => {
    this.OPTION(() => this.CONSUME(K.external));
    this.CONSUME(K.security);
    return this.OR([
      { ALT: () => (this.CONSUME(K.definer), true) },
      { ALT: () => (this.CONSUME(K.invoker), false) },
    ]);
  });

  protected readonly routineSetting: Rule<RoutineOption> = this.RULE('routineSetting', () => {
    const position = this.here();
    const setting = (value: Statement): RoutineOption => {
      if (value.kind === 'set' || value.kind === 'reset') return { kind: 'set', value, position };
      if (this.RECORDING_PHASE) return { kind: 'set from current', value: '', position };
      throw this.errorAt(position, 'syntax error at or near "SET"');
    };
    return this.OR<RoutineOption>([
      {
        GATE: () => this.#isFromCurrentNext(),
        ALT: () => {
          this.CONSUME(K.set);
          const value = this.SUBRULE(this.settingName);
          this.CONSUME(K.from);
          this.CONSUME(K.current);
          return { kind: 'set from current', value, position };
        },
      },
      { ALT: () => setting(this.SUBRULE(this.set)) },
      { ALT: () => setting(this.SUBRULE(this.resetVariable)) },
    ]);
  });

  #isFromCurrentNext(): boolean {
    let at = 3;
    while (this.LA(at).tokenType === T.Dot) at += 2;
    return this.LA(at).tokenType === K.from;
  }

  protected readonly standardBody: Rule<string> = this.RULE('standardBody', () => {
    const start = this.here();
    this.OR([
      { ALT: () => this.SUBRULE(this.returnStatement) },
      {
        ALT: () => {
          this.CONSUME(K.begin);
          this.CONSUME(K.atomic);
          this.MANY(() => {
            this.OPTION(() =>
              this.OR1<unknown>([
                { ALT: () => this.SUBRULE1(this.returnStatement) },
                { ALT: () => this.SUBRULE(this.dataStatement) },
              ]),
            );
            this.CONSUME(T.Semicolon);
          });
          this.CONSUME(K.end);
        },
      },
    ]);
    // A `$n` in the body is a parameter of the routine. Finish parsing the body, then reset the statement's parameter
    // count.
    if (!this.RECORDING_PHASE) this.parseDeferredParts();
    this.beginStatement();
    return this.source.slice(start, this.consumedEnd());
  });

  protected readonly returnStatement: Rule<void> = this.RULE('returnStatement', () => {
    this.CONSUME(K.return);
    this.SUBRULE(this.expr);
  });

  protected readonly alterRoutine: Rule<Statement, [position: number]> = this.RULE(
    'alterRoutine',
    (position: number): Statement => {
      const word = this.SUBRULE(this.routineWord);
      const target = this.SUBRULE(this.routineTarget, { ARGS: [word] });
      const move = this.OPTION({
        GATE: () => !this.isNext(K.set) || this.isSecond(K.schema),
        DEF: () => this.SUBRULE(this.objectMove),
      });
      const options = this.SUBRULE(this.routineOptions);
      this.OPTION1(() => this.CONSUME(K.restrict));
      if (!this.RECORDING_PHASE && (move === undefined) === (options.length === 0)) {
        throw this.syntaxErrorAt(this.LA(1));
      }
      return { kind: 'alter routine', word, target, move, options, position };
    },
  );

  protected readonly dropRoutine: Rule<Statement, [position: number]> = this.RULE(
    'dropRoutine',
    (position: number): Statement => {
      const word = this.SUBRULE(this.routineWord);
      const ifExists = this.SUBRULE(this.ifExists);
      const targets: FunctionName[] = [];
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => targets.push(this.SUBRULE(this.routineTarget, { ARGS: [word] })),
      });
      const cascade = this.SUBRULE(this.dropBehavior);
      return { kind: 'drop routine', word, ifExists, targets, cascade, position };
    },
  );

  protected readonly doBlock: Rule<Statement> = this.RULE('doBlock', (): Statement => {
    const position = this.CONSUME(K.do).startOffset;
    const before = this.OPTION(() => this.SUBRULE(this.language));
    const body = valueOf(this.CONSUME(T.StringLiteral));
    const behind = this.OPTION1({
      GATE: () => before === undefined,
      DEF: () => this.SUBRULE1(this.language),
    });
    return { kind: 'do', language: before ?? behind ?? 'plpgsql', body, position };
  });

  protected readonly callStatement: Rule<Statement> = this.RULE('callStatement', (): Statement => {
    const position = this.CONSUME(K.call).startOffset;
    const first = this.LA(1);
    const call = this.SUBRULE(this.expr);
    if (call.kind === 'function call') return { kind: 'call', call, position };
    if (this.RECORDING_PHASE) return { kind: 'checkpoint', position };
    throw this.syntaxErrorAt(call.kind === 'column ref' ? this.LA(1) : first);
  });
}
