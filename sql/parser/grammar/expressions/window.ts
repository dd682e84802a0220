/** The grammar of ORDER BY and of windows: OVER, the WINDOW clause and frames. */
import { SqlError, errorPosition } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type {
  Expr,
  FrameBound,
  NamedWindow,
  SortItem,
  Window,
  WindowFrame,
  WindowSpec,
} from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { expressionGrammar } from './expression.ts';

/** Tokens that start a clause of a window definition, or end it. Any other first token is the name of a base window. */
const WINDOW_PARTS = new Set([K.partition, K.order, K.rows, K.range, K.groups, T.RightParen]);

export function windowGrammar($: Parser) {
  const expressionRules = $.use(expressionGrammar);

  const rules = $.rules({
    sortItem: (): SortItem => {
      const position = $.here();
      const expr = $.SUBRULE(expressionRules.expr);
      let descending = false;
      let usingOperator: string | undefined;
      $.OPTION(() => {
        $.OR([
          { ALT: () => $.CONSUME(K.asc) },
          {
            ALT: () => {
              $.CONSUME(K.desc);
              descending = true;
            },
          },
          {
            ALT: () => {
              $.CONSUME(K.using);
              usingOperator = $.OR1([
                { ALT: () => valueOf($.CONSUME(T.InfixOperator)) },
                { ALT: () => $.SUBRULE(expressionRules.operatorName).symbol },
              ]);
            },
          },
        ]);
      });
      const nullsFirst = $.OPTION1(() => $.SUBRULE(rules.nullsOrder));
      return { expr, descending, nullsFirst, usingOperator, position };
    },

    /** Returns true for NULLS FIRST and false for NULLS LAST. */
    nullsOrder: (): boolean => {
      $.CONSUME(K.nulls);
      return $.OR([
        { ALT: () => ($.CONSUME(K.first), true) },
        { ALT: () => ($.CONSUME(K.last), false) },
      ]);
    },

    orderBy: (): SortItem[] => {
      $.CONSUME(K.order);
      $.CONSUME(K.by);
      return $.commaSeparated(rules.sortItem);
    },

    overClause: (): Window => {
      $.CONSUME(K.over);
      return $.OR<Window>([
        {
          ALT: () => {
            const token = $.CONSUME(T.ColumnName);
            return { kind: 'window name', name: valueOf(token), position: token.startOffset };
          },
        },
        { ALT: () => $.SUBRULE(rules.windowSpec) },
      ]);
    },

    windowClause: (): NamedWindow[] => {
      const windows: NamedWindow[] = [];
      $.CONSUME(K.window);
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const name = valueOf($.CONSUME(T.ColumnName));
          $.CONSUME(K.as);
          windows.push({ name, spec: $.SUBRULE(rules.windowSpec) });
        },
      });
      return windows;
    },

    windowSpec: (): WindowSpec => {
      const position = $.CONSUME(T.LeftParen).startOffset;
      const base = $.OPTION3({
        GATE: () => !WINDOW_PARTS.has($.LA(1).tokenType),
        DEF: () => valueOf($.CONSUME(T.ColumnName)),
      });
      const partitionBy = $.OPTION(() => {
        $.CONSUME(K.partition);
        $.CONSUME(K.by);
        return $.SUBRULE(expressionRules.expressionList);
      });
      const orderBy = $.OPTION1(() => $.SUBRULE(rules.orderBy));
      const frame = $.OPTION2(() => $.SUBRULE(rules.windowFrame));
      $.CONSUME(T.RightParen);
      return {
        kind: 'window',
        base,
        frame,
        position,
        partitionBy: partitionBy ?? [],
        orderBy: orderBy ?? [],
      };
    },

    windowFrame: (): WindowFrame => {
      const position = $.here();
      const mode = $.OR<WindowFrame['mode']>([
        { ALT: () => ($.CONSUME(K.rows), 'rows') },
        { ALT: () => ($.CONSUME(K.range), 'range') },
        { ALT: () => ($.CONSUME(K.groups), 'groups') },
      ]);
      const bounds = $.OR1<Pick<WindowFrame, 'start' | 'end'>>([
        {
          // BETWEEN is also a valid column name, so it could start the second alternative too.
          IGNORE_AMBIGUITIES: true,
          ALT: () => {
            $.CONSUME(K.between);
            const start = $.SUBRULE(rules.frameBound);
            $.CONSUME(K.and);
            const end = $.SUBRULE1(rules.frameBound);
            checkBounds($, start, end);
            return { start, end };
          },
        },
        {
          ALT: () => {
            const start = $.SUBRULE2(rules.frameBound);
            const end = { kind: 'current row', offset: undefined, position } as const;
            checkBounds($, start, undefined);
            return { start, end };
          },
        },
      ]);
      const exclusion = $.OPTION(() => $.SUBRULE(rules.frameExclusion));
      return { mode, ...bounds, exclusion, position };
    },

    frameBound: (): FrameBound => {
      const position = $.here();
      return $.OR<FrameBound>([
        {
          GATE: () => $.isSecond(K.preceding) || $.isSecond(K.following),
          ALT: () => {
            $.CONSUME(K.unbounded);
            const side = $.SUBRULE(rules.frameSide);
            return { kind: `unbounded ${side}`, offset: undefined, position };
          },
        },
        {
          GATE: () => $.isSecond(K.row),
          ALT: () => {
            $.CONSUME(K.current);
            $.CONSUME(K.row);
            return { kind: 'current row', offset: undefined, position };
          },
        },
        {
          ALT: () => {
            const offset: Expr = $.SUBRULE(expressionRules.expr);
            return { kind: $.SUBRULE1(rules.frameSide), offset, position };
          },
        },
      ]);
    },

    frameSide: (): 'preceding' | 'following' =>
      $.OR<'preceding' | 'following'>([
        { ALT: () => ($.CONSUME(K.preceding), 'preceding') },
        { ALT: () => ($.CONSUME(K.following), 'following') },
      ]),

    /** Returns undefined for EXCLUDE NO OTHERS, which is the default. */
    frameExclusion: (): WindowFrame['exclusion'] => {
      $.CONSUME(K.exclude);
      return $.OR<WindowFrame['exclusion']>([
        {
          ALT: () => {
            $.CONSUME(K.current);
            $.CONSUME(K.row);
            return 'current row';
          },
        },
        { ALT: () => ($.CONSUME(K.group), 'group') },
        { ALT: () => ($.CONSUME(K.ties), 'ties') },
        {
          ALT: () => {
            $.CONSUME(K.no);
            $.CONSUME(K.others);
            return undefined;
          },
        },
      ]);
    },
  });
  return rules;
}

/** Rejects invalid frame bounds. `end` is undefined if only the start was written. */
function checkBounds($: Parser, start: FrameBound, end: FrameBound | undefined): void {
  if ($.RECORDING_PHASE) return;
  const fail = (message: string, { position }: FrameBound): Error =>
    new SqlError(SQLSTATE.WINDOWING_ERROR, message, {
      position: errorPosition($.source, position),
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
