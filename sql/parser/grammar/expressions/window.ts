/** The grammar of ORDER BY and of windows: OVER, the WINDOW clause and frames. */
import type { Expr, FrameBound, NamedWindow, SortItem, Window, WindowSpec } from '../../ast/ast.ts';
import type { WindowFrame } from '../../ast/ast.ts';
import { SqlError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import { ExpressionGrammar } from './expression.ts';
import { errorPosition } from '../../../errors/sql-error.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

/** Tokens that start a clause of a window definition, or end it. Any other first token is the name of a base window. */
const WINDOW_PARTS = new Set([K.partition, K.order, K.rows, K.range, K.groups, T.RightParen]);

export abstract class WindowGrammar extends ExpressionGrammar {
  protected readonly sortItem: Rule<SortItem> = this.RULE('sortItem', (): SortItem => {
    const position = this.here();
    const expr = this.SUBRULE(this.expr);
    let descending = false;
    let usingOperator: string | undefined;
    this.OPTION(() => {
      this.OR([
        { ALT: () => this.CONSUME(K.asc) },
        {
          ALT: () => {
            this.CONSUME(K.desc);
            descending = true;
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.using);
            usingOperator = this.OR1([
              { ALT: () => valueOf(this.CONSUME(T.InfixOperator)) },
              { ALT: () => this.SUBRULE(this.operatorName).symbol },
            ]);
          },
        },
      ]);
    });
    const nullsFirst = this.OPTION1(() => this.SUBRULE(this.nullsOrder));
    return { expr, descending, nullsFirst, usingOperator, position };
  });

  /** Returns true for NULLS FIRST and false for NULLS LAST. */
  protected readonly nullsOrder: Rule<boolean> = this.RULE('nullsOrder', (): boolean => {
    this.CONSUME(K.nulls);
    return this.OR([
      { ALT: () => (this.CONSUME(K.first), true) },
      { ALT: () => (this.CONSUME(K.last), false) },
    ]);
  });

  protected readonly orderBy: Rule<SortItem[]> = this.RULE('orderBy', (): SortItem[] => {
    this.CONSUME(K.order);
    this.CONSUME(K.by);
    const items: SortItem[] = [];
    this.AT_LEAST_ONE_SEP({
      SEP: T.Comma,
      DEF: () => {
        items.push(this.SUBRULE(this.sortItem));
      },
    });
    return items;
  });

  protected readonly overClause: Rule<Window> = this.RULE('overClause', (): Window => {
    this.CONSUME(K.over);
    return this.OR<Window>([
      {
        ALT: () => {
          const token = this.CONSUME(T.ColumnName);
          return { kind: 'window name', name: valueOf(token), position: token.startOffset };
        },
      },
      { ALT: () => this.SUBRULE(this.windowSpec) },
    ]);
  });

  protected readonly windowClause: Rule<NamedWindow[]> = this.RULE(
    'windowClause',
    (): NamedWindow[] => {
      const windows: NamedWindow[] = [];
      this.CONSUME(K.window);
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const name = valueOf(this.CONSUME(T.ColumnName));
          this.CONSUME(K.as);
          windows.push({ name, spec: this.SUBRULE(this.windowSpec) });
        },
      });
      return windows;
    },
  );

  protected readonly windowSpec: Rule<WindowSpec> = this.RULE('windowSpec', (): WindowSpec => {
    const position = this.CONSUME(T.LeftParen).startOffset;
    const base = this.OPTION3({
      GATE: () => !WINDOW_PARTS.has(this.LA(1).tokenType),
      DEF: () => valueOf(this.CONSUME(T.ColumnName)),
    });
    const partitionBy = this.OPTION(() => {
      this.CONSUME(K.partition);
      this.CONSUME(K.by);
      return this.SUBRULE(this.expressionList);
    });
    const orderBy = this.OPTION1(() => this.SUBRULE(this.orderBy));
    const frame = this.OPTION2(() => this.SUBRULE(this.windowFrame));
    this.CONSUME(T.RightParen);
    return {
      kind: 'window',
      base,
      frame,
      position,
      partitionBy: partitionBy ?? [],
      orderBy: orderBy ?? [],
    };
  });

  protected readonly windowFrame: Rule<WindowFrame> = this.RULE('windowFrame', (): WindowFrame => {
    const position = this.here();
    const mode = this.OR<WindowFrame['mode']>([
      { ALT: () => (this.CONSUME(K.rows), 'rows') },
      { ALT: () => (this.CONSUME(K.range), 'range') },
      { ALT: () => (this.CONSUME(K.groups), 'groups') },
    ]);
    const bounds = this.OR1<Pick<WindowFrame, 'start' | 'end'>>([
      {
        // BETWEEN is also a valid column name, so it could start the second alternative too.
        IGNORE_AMBIGUITIES: true,
        ALT: () => {
          this.CONSUME(K.between);
          const start = this.SUBRULE(this.frameBound);
          this.CONSUME(K.and);
          const end = this.SUBRULE1(this.frameBound);
          this.#checkBounds(start, end);
          return { start, end };
        },
      },
      {
        ALT: () => {
          const start = this.SUBRULE2(this.frameBound);
          const end = { kind: 'current row', offset: undefined, position } as const;
          this.#checkBounds(start, undefined);
          return { start, end };
        },
      },
    ]);
    const exclusion = this.OPTION(() => this.SUBRULE(this.frameExclusion));
    return { mode, ...bounds, exclusion, position };
  });

  protected readonly frameBound: Rule<FrameBound> = this.RULE('frameBound', (): FrameBound => {
    const position = this.here();
    return this.OR<FrameBound>([
      {
        GATE: () => this.isSecond(K.preceding) || this.isSecond(K.following),
        ALT: () => {
          this.CONSUME(K.unbounded);
          const side = this.SUBRULE(this.frameSide);
          return { kind: `unbounded ${side}`, offset: undefined, position };
        },
      },
      {
        GATE: () => this.isSecond(K.row),
        ALT: () => {
          this.CONSUME(K.current);
          this.CONSUME(K.row);
          return { kind: 'current row', offset: undefined, position };
        },
      },
      {
        ALT: () => {
          const offset: Expr = this.SUBRULE(this.expr);
          return { kind: this.SUBRULE1(this.frameSide), offset, position };
        },
      },
    ]);
  });

  protected readonly frameSide: Rule<'preceding' | 'following'> = this.RULE('frameSide', () =>
    this.OR<'preceding' | 'following'>([
      { ALT: () => (this.CONSUME(K.preceding), 'preceding') },
      { ALT: () => (this.CONSUME(K.following), 'following') },
    ]),
  );

  /** Returns undefined for EXCLUDE NO OTHERS, which is the default. */
  protected readonly frameExclusion: Rule<WindowFrame['exclusion']> = this.RULE(
    'frameExclusion',
    (): WindowFrame['exclusion'] => {
      this.CONSUME(K.exclude);
      return this.OR<WindowFrame['exclusion']>([
        {
          ALT: () => {
            this.CONSUME(K.current);
            this.CONSUME(K.row);
            return 'current row';
          },
        },
        { ALT: () => (this.CONSUME(K.group), 'group') },
        { ALT: () => (this.CONSUME(K.ties), 'ties') },
        {
          ALT: () => {
            this.CONSUME(K.no);
            this.CONSUME(K.others);
            return undefined;
          },
        },
      ]);
    },
  );

  /** Rejects invalid frame bounds. `end` is undefined if only the start was written. */
  #checkBounds(start: FrameBound, end: FrameBound | undefined): void {
    if (this.RECORDING_PHASE) return;
    const fail = (message: string, { position }: FrameBound): Error =>
      new SqlError(SQLSTATE.WINDOWING_ERROR, message, {
        position: errorPosition(this.source, position),
      });
    if (start.kind === 'unbounded following') {
      throw fail('frame start cannot be UNBOUNDED FOLLOWING', start);
    }
    if (end === undefined) {
      if (start.kind !== 'following') return;
      throw fail('frame starting from following row cannot end with current row', start);
    }
    if (end.kind === 'unbounded preceding') {
      throw fail('frame end cannot be UNBOUNDED PRECEDING', end);
    }
    if (start.kind === 'current row' && end.kind === 'preceding') {
      throw fail('frame starting from current row cannot have preceding rows', end);
    }
    if (start.kind === 'following' && (end.kind === 'preceding' || end.kind === 'current row')) {
      throw fail('frame starting from following row cannot have preceding rows', end);
    }
  }
}
