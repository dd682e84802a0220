/**
 * The grammar of function calls. Calls with special syntax, such as EXTRACT and TRIM, are rewritten to ordinary calls
 * as in PostgreSQL. See `FunctionCall` in `ast.ts`.
 */
import type { IToken } from 'chevrotain';
import type { Expr, FunctionCall, SortItem } from '../../ast/ast.ts';
import { builtInCall, normalFormOf, POWER } from './expression.ts';
import { XmlGrammar } from './xml.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

type Arguments = Pick<
  FunctionCall,
  'args' | 'argNames' | 'isStar' | 'isDistinct' | 'isVariadic' | 'orderBy'
>;

const NO_ARGUMENTS: Arguments = {
  args: [],
  argNames: [],
  isStar: false,
  isDistinct: false,
  isVariadic: false,
  orderBy: [],
};

export abstract class CallGrammar extends XmlGrammar {
  /**
   * Parses a call from its opening parenthesis through its OVER clause. With `isTable`, the call is in FROM and ends
   * after its arguments.
   */
  protected readonly callTail: Rule<
    FunctionCall,
    [parts: readonly string[], position: number, isTable?: boolean]
  > = this.RULE(
    'callTail',
    (parts: readonly string[], position: number, isTable = false): FunctionCall => {
      this.CONSUME(T.LeftParen);
      const args = this.OPTION(() => this.SUBRULE(this.callArguments)) ?? NO_ARGUMENTS;
      this.CONSUME(T.RightParen);
      const withinGroup =
        this.OPTION1({
          GATE: () => !isTable,
          DEF: () => this.SUBRULE(this.withinGroup, { ARGS: [args] }),
        }) ?? [];
      const filter = this.OPTION2({
        GATE: () => !isTable && this.isSecond(T.LeftParen),
        DEF: () => this.SUBRULE(this.filterClause),
      });
      const over = this.OPTION3({ GATE: () => !isTable, DEF: () => this.SUBRULE(this.overClause) });
      const { schema, name } = this.toQualifiedName(parts, position);
      return {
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
    },
  );

  protected readonly callArguments: Rule<Arguments> = this.RULE('callArguments', (): Arguments =>
    this.OR<Arguments>([
      {
        ALT: () => {
          this.CONSUME(T.Star);
          return { ...NO_ARGUMENTS, isStar: true };
        },
      },
      {
        ALT: () => {
          let isDistinct = false;
          this.OPTION(() => {
            isDistinct = this.OR1([
              { ALT: () => (this.CONSUME(K.distinct), true) },
              { ALT: () => (this.CONSUME(K.all), false) },
            ]);
          });
          const list = this.SUBRULE(this.argumentList);
          const orderBy = this.OPTION1(() => this.SUBRULE(this.orderBy)) ?? [];
          return { ...list, isStar: false, isDistinct, orderBy };
        },
      },
    ]),
  );

  protected readonly argumentList: Rule<Pick<FunctionCall, 'args' | 'argNames' | 'isVariadic'>> =
    this.RULE('argumentList', () => {
      const args: Expr[] = [];
      const names: (string | undefined)[] = [];
      let isVariadic = false;
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          // A VARIADIC argument must be the last one, so report the comma after it.
          if (isVariadic && !this.RECORDING_PHASE) throw this.syntaxErrorAt(this.LA(0));
          this.OPTION(() => {
            this.CONSUME(K.variadic);
            isVariadic = true;
          });
          const name = this.OPTION1({
            GATE: () => this.isSecond(T.ColonEquals) || this.isSecond(T.EqualsGreater),
            DEF: () => this.SUBRULE(this.argumentName),
          });
          names.push(name);
          args.push(this.SUBRULE(this.expr));
        },
      });
      const isNamed = names.some((name) => name !== undefined);
      return { args, argNames: isNamed ? names : [], isVariadic };
    });

  protected readonly argumentName: Rule<string> = this.RULE('argumentName', (): string => {
    const name = valueOf(this.CONSUME(T.TypeFunctionName));
    this.OR([
      { ALT: () => this.CONSUME(T.ColonEquals) },
      { ALT: () => this.CONSUME(T.EqualsGreater) },
    ]);
    return name;
  });

  protected readonly withinGroup: Rule<SortItem[], [args: Arguments]> = this.RULE(
    'withinGroup',
    (args: Arguments): SortItem[] => {
      const position = this.CONSUME(K.within).startOffset;
      this.CONSUME(K.group);
      this.CONSUME(T.LeftParen);
      const items = this.SUBRULE(this.orderBy);
      this.CONSUME(T.RightParen);
      if (this.RECORDING_PHASE) return items;
      const others = {
        'multiple ORDER BY clauses': args.orderBy.length > 0,
        DISTINCT: args.isDistinct,
        VARIADIC: args.isVariadic,
      };
      for (const [other, isThere] of Object.entries(others)) {
        if (isThere) throw this.errorAt(position, `cannot use ${other} with WITHIN GROUP`);
      }
      return items;
    },
  );

  protected readonly filterClause: Rule<Expr> = this.RULE('filterClause', (): Expr => {
    this.CONSUME(K.filter);
    this.CONSUME(T.LeftParen);
    this.CONSUME(K.where);
    const filter = this.SUBRULE(this.expr);
    this.CONSUME(T.RightParen);
    return filter;
  });

  /**
   * Parses a call with special syntax, such as COALESCE, EXTRACT or TRIM. The keyword must be followed by a
   * parenthesis.
   */
  protected readonly specialCall: Rule<Expr> = this.RULE('specialCall', (): Expr =>
    this.OR<Expr>([
      { ALT: () => this.SUBRULE(this.listCall) },
      { ALT: () => this.SUBRULE(this.nullIfCall) },
      { ALT: () => this.SUBRULE(this.existsCall) },
      { ALT: () => this.SUBRULE(this.rowCall) },
      { ALT: () => this.SUBRULE(this.extractCall) },
      { ALT: () => this.SUBRULE(this.positionCall) },
      { ALT: () => this.SUBRULE(this.substringCall) },
      { ALT: () => this.SUBRULE(this.overlayCall) },
      { ALT: () => this.SUBRULE(this.trimCall) },
      { ALT: () => this.SUBRULE(this.normalizeCall) },
      { ALT: () => this.SUBRULE(this.groupingCall) },
      { ALT: () => this.SUBRULE(this.xmlCall) },
      { ALT: () => this.SUBRULE(this.refusedCall) },
    ]),
  );

  protected readonly listCall: Rule<Expr> = this.RULE('listCall', (): Expr => {
    const position = this.here();
    const kind = this.OR<'coalesce' | 'greatest' | 'least'>([
      { ALT: () => (this.CONSUME(K.coalesce), 'coalesce') },
      { ALT: () => (this.CONSUME(K.greatest), 'greatest') },
      { ALT: () => (this.CONSUME(K.least), 'least') },
    ]);
    this.CONSUME(T.LeftParen);
    const operands = this.SUBRULE(this.expressionList);
    this.CONSUME(T.RightParen);
    return { kind, operands, position };
  });

  protected readonly nullIfCall: Rule<Expr> = this.RULE('nullIfCall', (): Expr => {
    const position = this.CONSUME(K.nullif).startOffset;
    this.CONSUME(T.LeftParen);
    const left = this.SUBRULE(this.expr);
    this.CONSUME(T.Comma);
    const right = this.SUBRULE1(this.expr);
    this.CONSUME(T.RightParen);
    return { kind: 'nullif', left, right, position };
  });

  protected readonly existsCall: Rule<Expr> = this.RULE('existsCall', (): Expr => {
    const position = this.CONSUME(K.exists).startOffset;
    this.CONSUME(T.LeftParen);
    const query = this.SUBRULE(this.query);
    this.CONSUME(T.RightParen);
    return { kind: 'exists', query, position };
  });

  protected readonly rowCall: Rule<Expr> = this.RULE('rowCall', (): Expr => {
    const position = this.CONSUME(K.row).startOffset;
    this.CONSUME(T.LeftParen);
    const fields = this.OPTION(() => this.SUBRULE(this.expressionList)) ?? [];
    this.CONSUME(T.RightParen);
    return { kind: 'row', fields, position };
  });

  protected readonly extractCall: Rule<Expr> = this.RULE('extractCall', (): Expr => {
    const position = this.CONSUME(K.extract).startOffset;
    this.CONSUME(T.LeftParen);
    const field = this.OR([
      { ALT: () => this.CONSUME(T.Identifier) },
      { ALT: () => this.CONSUME(T.StringLiteral) },
      { ALT: () => this.CONSUME(K.year) },
      { ALT: () => this.CONSUME(K.month) },
      { ALT: () => this.CONSUME(K.day) },
      { ALT: () => this.CONSUME(K.hour) },
      { ALT: () => this.CONSUME(K.minute) },
      { ALT: () => this.CONSUME(K.second) },
    ]);
    this.CONSUME(K.from);
    const source = this.SUBRULE(this.expr);
    this.CONSUME(T.RightParen);
    const name: Expr = { kind: 'string', value: valueOf(field), position: field.startOffset };
    return builtInCall('extract', [name, source], position);
  });

  /** `POSITION(a IN b)` becomes `position(b, a)`. */
  protected readonly positionCall: Rule<Expr> = this.RULE('positionCall', (): Expr => {
    const position = this.CONSUME(K.position).startOffset;
    this.CONSUME(T.LeftParen);
    const part = this.SUBRULE(this.expression, { ARGS: [POWER.is, true] });
    this.CONSUME(K.in);
    const whole = this.SUBRULE1(this.expression, { ARGS: [POWER.is, true] });
    this.CONSUME(T.RightParen);
    return builtInCall('position', [whole, part], position);
  });

  protected readonly substringCall: Rule<Expr> = this.RULE('substringCall', (): Expr => {
    const token = this.CONSUME(K.substring);
    this.CONSUME(T.LeftParen);
    const args = [this.SUBRULE(this.expr)];
    let from: Expr | undefined;
    let length: Expr | undefined;
    this.OPTION(() => {
      this.OR([
        {
          ALT: () => {
            this.CONSUME(K.from);
            from = this.SUBRULE1(this.expr);
            length = this.OPTION1(() => (this.CONSUME(K.for), this.SUBRULE2(this.expr)));
          },
        },
        {
          ALT: () => {
            this.CONSUME1(K.for);
            length = this.SUBRULE3(this.expr);
            from = this.OPTION2(() => (this.CONSUME1(K.from), this.SUBRULE4(this.expr)));
          },
        },
        {
          ALT: () => {
            this.AT_LEAST_ONE(() => {
              this.CONSUME(T.Comma);
              args.push(this.SUBRULE5(this.expr));
            });
          },
        },
        {
          ALT: () => {
            const position = this.CONSUME(K.similar).startOffset;
            const pattern = this.SUBRULE6(this.expr);
            this.CONSUME(K.escape);
            from = builtInCall('similar_to_escape', [pattern, this.SUBRULE7(this.expr)], position);
          },
        },
      ]);
    });
    this.CONSUME(T.RightParen);
    if ((from ?? length) === undefined) return plainCall('substring', args, token);
    if (length !== undefined) args.push(from ?? one(token));
    else if (from !== undefined) args.push(from);
    if (length !== undefined) args.push(length);
    return builtInCall('substring', args, token.startOffset);
  });

  protected readonly overlayCall: Rule<Expr> = this.RULE('overlayCall', (): Expr => {
    const token = this.CONSUME(K.overlay);
    this.CONSUME(T.LeftParen);
    const args = [this.SUBRULE(this.expr)];
    let isPlain = false as boolean;
    this.OR([
      {
        ALT: () => {
          this.CONSUME(K.placing);
          args.push(this.SUBRULE1(this.expr));
          this.CONSUME(K.from);
          args.push(this.SUBRULE2(this.expr));
          this.OPTION(() => {
            this.CONSUME(K.for);
            args.push(this.SUBRULE3(this.expr));
          });
        },
      },
      {
        ALT: () => {
          this.CONSUME(T.Comma);
          isPlain = true;
          args.push(...this.list(this.SUBRULE(this.expressionList)));
        },
      },
    ]);
    this.CONSUME(T.RightParen);
    return isPlain
      ? plainCall('overlay', args, token)
      : builtInCall('overlay', args, token.startOffset);
  });

  protected readonly trimCall: Rule<Expr> = this.RULE('trimCall', (): Expr => {
    const position = this.CONSUME(K.trim).startOffset;
    this.CONSUME(T.LeftParen);
    let name = 'btrim';
    this.OPTION(() => {
      name = this.OR([
        { ALT: () => (this.CONSUME(K.both), 'btrim') },
        { ALT: () => (this.CONSUME(K.leading), 'ltrim') },
        { ALT: () => (this.CONSUME(K.trailing), 'rtrim') },
      ]);
    });
    let args: Expr[] = [];
    this.OPTION1(() => {
      args = this.SUBRULE(this.expressionList);
    });
    this.OPTION2(() => {
      this.CONSUME(K.from);
      const source = this.SUBRULE1(this.expressionList);
      args = [...this.list(source), ...this.list(args)];
    });
    this.CONSUME(T.RightParen);
    return builtInCall(name, args, position);
  });

  protected readonly normalizeCall: Rule<Expr> = this.RULE('normalizeCall', (): Expr => {
    const position = this.CONSUME(K.normalize).startOffset;
    this.CONSUME(T.LeftParen);
    const text = this.SUBRULE(this.expr);
    const form = this.OPTION(() => {
      this.CONSUME(T.Comma);
      return this.SUBRULE(this.normalForm);
    });
    this.CONSUME(T.RightParen);
    return builtInCall('normalize', [text, normalFormOf(form, position)], position);
  });

  protected readonly groupingCall: Rule<Expr> = this.RULE('groupingCall', (): Expr => {
    const position = this.CONSUME(K.grouping).startOffset;
    this.CONSUME(T.LeftParen);
    const args = this.SUBRULE(this.expressionList);
    this.CONSUME(T.RightParen);
    return { kind: 'grouping', args, position };
  });

  protected readonly refusedCall: Rule<Expr> = this.RULE('refusedCall', (): Expr => {
    const token = this.OR([
      { ALT: () => this.CONSUME(K.treat) },
      { ALT: () => this.CONSUME(K.xmlexists) },
      { ALT: () => this.CONSUME(K.xmlpi) },
      { ALT: () => this.CONSUME(K.xmlroot) },
    ]);
    this.refuse(token.startOffset, valueOf(token).toUpperCase());
    return { kind: 'null', position: token.startOffset };
  });

  /**
   * Returns `list`, or an empty array during the recording phase, when a rule's result is a dummy that cannot be
   * iterated.
   */
  protected list<Element>(list: readonly Element[]): readonly Element[] {
    return this.RECORDING_PHASE ? [] : list;
  }
}

/**
 * Builds the call for a special-syntax function that was written with ordinary arguments. Its name is resolved through
 * the search path instead of in `pg_catalog`.
 */
function plainCall(name: string, args: readonly Expr[], token: IToken): Expr {
  return { ...(builtInCall(name, args, token.startOffset) as FunctionCall), schema: undefined };
}

function one(token: IToken): Expr {
  return { kind: 'number', text: '1', isInteger: true, position: token.startOffset };
}
