/**
 * Queries: WITH, set operations, SELECT, VALUES, and what follows them. FROM is in `from.ts`.
 */
import type { IToken } from 'chevrotain';
import type { RowStatement } from '../../ast/ast-change.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import type {
  CommonTableExpr,
  CycleClause,
  Expr,
  GroupBy,
  GroupingItem,
  IntoTable,
  LockingClause,
  Query,
  QueryBody,
  SearchClause,
  Select,
  SelectItem,
  SetOperation,
  SortItem,
  WithClause,
} from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { POWER, expressionGrammar } from '../expressions/expression.ts';
import { operandGrammar } from '../expressions/operand.ts';
import { windowGrammar } from '../expressions/window.ts';
import { forwardGrammar } from '../forward.ts';
import { intoTable } from '../into-table.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { fromGrammar } from './from.ts';
import { literalOne } from '../../ast/nodes.ts';

/** The LIMIT, OFFSET, FETCH and FOR clauses parsed so far. */
interface Limits {
  limit: Expr | undefined;
  hasLimit: boolean;
  offset: Expr | undefined;
  withTies: boolean;
  readonly locking: LockingClause[];
}

export function queryGrammar($: Parser) {
  const dispatch = $.use(dispatchGrammar);
  const expressionRules = $.use(expressionGrammar);
  const forwardRules = $.use(forwardGrammar);
  const fromRules = $.use(fromGrammar);
  const nameRules = $.use(nameGrammar);
  const operandRules = $.use(operandGrammar);
  const windowRules = $.use(windowGrammar);

  const rules = $.rules({
    /** Only a statement at the top level can be `SELECT ... INTO`. */
    topLevelDataStatement: (): Statement => {
      const statement = $.SUBRULE(rules.dataStatement);
      return $.RECORDING_PHASE ? statement : intoTable(statement);
    },

    /** With `isFollowed`, more than the query may stand in the enclosing parentheses, so it cannot be deferred. */
    query: (isFollowed = false): Query => {
      const position = $.here();
      const later = isFollowed
        ? undefined
        : $.deferIfDeep(() => $.SUBRULE(rules.query), emptyQuery(position), false);
      if (later !== undefined) return later;
      const outer = $.enter();
      const withClause = $.OPTION(() => $.SUBRULE(rules.withClause));
      const query = $.SUBRULE(rules.queryRest, { ARGS: [withClause, position] });
      $.leave(outer);
      return query;
    },

    /** Parses a query, INSERT, UPDATE, DELETE or MERGE. These statements can be prepared, explained or used in WITH. */
    dataStatement: (): Query | RowStatement => {
      const position = $.here();
      const later = $.deferIfDeep<Query | RowStatement>(
        () => $.SUBRULE(rules.dataStatement),
        emptyQuery(position),
        false,
      );
      if (later !== undefined) return later;
      const outer = $.enter();
      const withClause = $.OPTION(() => $.SUBRULE(rules.withClause));
      const statement = $.OR<Query | RowStatement>([
        { ALT: () => $.SUBRULE(rules.queryRest, { ARGS: [withClause, position] }) },
        { ALT: () => $.SUBRULE(forwardRules.insert, { ARGS: [withClause] }) },
        { ALT: () => $.SUBRULE(forwardRules.update, { ARGS: [withClause] }) },
        { ALT: () => $.SUBRULE(forwardRules.delete, { ARGS: [withClause] }) },
        { ALT: () => $.SUBRULE(forwardRules.merge, { ARGS: [withClause] }) },
      ]);
      $.leave(outer);
      return statement;
    },

    queryRest: (withClause: WithClause | undefined, position: number): Query => {
      const first = $.SUBRULE(rules.queryOperand);
      return $.SUBRULE(rules.queryAfter, { ARGS: [first, withClause, position] });
    },

    queryAfter: (first: QueryBody, withClause: WithClause | undefined, position: number): Query => {
      const left = $.SUBRULE(rules.intersections, { ARGS: [first] });
      const body = $.SUBRULE(rules.unions, { ARGS: [left] });
      const orderBy = $.OPTION(() => $.SUBRULE(windowRules.orderBy)) ?? [];
      const limits = $.SUBRULE(rules.limits);
      const query = toQuery(withClause, body, orderBy, limits, position);
      return body.kind === 'query' ? $.combined(query, body, merged) : query;
    },

    intersections: (first: QueryBody): QueryBody => {
      let left = first;
      let length = 0;
      $.MANY(() => {
        $.checkChain(++length);
        const position = $.CONSUME(K.intersect).startOffset;
        const all = $.SUBRULE(rules.setQuantifier);
        const right = $.SUBRULE(rules.queryOperand);
        left = { kind: 'set operation', operator: 'intersect', all, left, right, position };
      });
      return left;
    },

    unions: (first: QueryBody): QueryBody => {
      let left = first;
      let length = 0;
      $.MANY(() => {
        $.checkChain(++length);
        const position = $.here();
        const operator = $.OR<SetOperation['operator']>([
          { ALT: () => ($.CONSUME(K.union), 'union') },
          { ALT: () => ($.CONSUME(K.except), 'except') },
        ]);
        const all = $.SUBRULE(rules.setQuantifier);
        const operand = $.SUBRULE(rules.queryOperand);
        const right = $.SUBRULE(rules.intersections, { ARGS: [operand] });
        left = { kind: 'set operation', operator, all, left, right, position };
      });
      return left;
    },

    setQuantifier: (): boolean => {
      let all = false;
      $.OPTION(() => {
        all = $.OR([
          { ALT: () => ($.CONSUME(K.all), true) },
          { ALT: () => ($.CONSUME(K.distinct), false) },
        ]);
      });
      return all;
    },

    queryOperand: (): QueryBody =>
      $.OR<QueryBody>([
        { ALT: () => $.SUBRULE(rules.select) },
        { ALT: () => $.SUBRULE(rules.values) },
        { ALT: () => $.SUBRULE(rules.tableQuery) },
        {
          ALT: () => {
            $.CONSUME(T.LeftParen);
            const query = $.SUBRULE(rules.query);
            $.CONSUME(T.RightParen);
            return query;
          },
        },
      ]),

    withClause: (): WithClause => {
      const position = $.CONSUME(K.with).startOffset;
      const recursive = $.OPTION(() => $.CONSUME(K.recursive)) !== undefined;
      const ctes = $.commaSeparated(rules.commonTableExpr);
      return { recursive, ctes, position };
    },

    commonTableExpr: (): CommonTableExpr => {
      const { name, position } = $.SUBRULE(nameRules.identifier);
      const columns = $.OPTION(() => $.SUBRULE(nameRules.parenthesizedNames)) ?? [];
      $.CONSUME(K.as);
      const negated = $.OPTION1(() => $.CONSUME(K.not)) !== undefined;
      const word = $.OPTION2(() => $.CONSUME(K.materialized));
      if (negated && word === undefined) throw $.syntaxErrorAt($.LA(1));
      $.CONSUME(T.LeftParen);
      const statement = $.SUBRULE(rules.dataStatement);
      $.CONSUME(T.RightParen);
      const search = $.OPTION3(() => $.SUBRULE(rules.searchClause));
      const cycle = $.OPTION4(() => $.SUBRULE(rules.cycleClause));
      const materialized = word === undefined ? undefined : !negated;
      const names = $.list(columns).map((column) => column.name);
      return {
        name,
        columns: names,
        materialized,
        statement,
        ...(search === undefined ? {} : { search }),
        ...(cycle === undefined ? {} : { cycle }),
        position,
      };
    },

    searchClause: (): SearchClause => {
      const position = $.CONSUME(K.search).startOffset;
      const isDepthFirst = $.OR([
        { ALT: () => ($.CONSUME(K.depth), true) },
        { ALT: () => ($.CONSUME(K.breadth), false) },
      ]);
      $.CONSUME(K.first);
      $.CONSUME(K.by);
      const columns = $.SUBRULE(rules.names);
      $.CONSUME(K.set);
      const sequence = $.SUBRULE(nameRules.identifier).name;
      return { isDepthFirst, columns, sequence, position };
    },

    cycleClause: (): CycleClause => {
      const position = $.CONSUME(K.cycle).startOffset;
      const columns = $.SUBRULE(rules.names);
      $.CONSUME(K.set);
      const mark = $.SUBRULE(nameRules.identifier).name;
      const values = $.OPTION(() => {
        $.CONSUME(K.to);
        const to = $.SUBRULE(rules.constant);
        $.CONSUME(K.default);
        return { to, otherwise: $.SUBRULE1(rules.constant) };
      });
      $.CONSUME(K.using);
      const path = $.SUBRULE1(nameRules.identifier).name;
      return { columns, mark, values, path, position };
    },

    /** Parses a single literal, without any operator after it. */
    constant: (): Expr =>
      $.OR<Expr>([
        { ALT: () => $.SUBRULE(operandRules.literal) },
        { ALT: () => $.SUBRULE(operandRules.typedLiteral) },
      ]),

    names: (): string[] => {
      const names: string[] = [];
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          names.push($.SUBRULE(nameRules.identifier).name);
        },
      });
      return names;
    },

    values: (): QueryBody => {
      const position = $.CONSUME(K.values).startOffset;
      return { kind: 'values', rows: $.SUBRULE(rules.rowList), position };
    },

    /** `(a, b), (c, d)` */
    rowList: (): Expr[][] => {
      const rows = $.takeLongList(true)?.rows.slice() ?? [];
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          rows.push($.SUBRULE(rules.valuesRow));
        },
      });
      return rows;
    },

    valuesRow: (): Expr[] => {
      $.CONSUME(T.LeftParen);
      const row = $.SUBRULE(expressionRules.expressionList);
      $.CONSUME(T.RightParen);
      return row;
    },

    /** `TABLE t` is `SELECT * FROM t`. */
    tableQuery: (): QueryBody => {
      const position = $.CONSUME(K.table).startOffset;
      const table = $.SUBRULE(fromRules.bareRelation);
      const asOf = $.OPTION(() => $.SUBRULE(fromRules.asOfClause));
      return {
        kind: 'select',
        distinct: undefined,
        items: [{ kind: 'select star', qualifier: [], position }],
        from: [table],
        asOf,
        where: undefined,
        groupBy: undefined,
        having: undefined,
        windows: [],
        position,
      };
    },

    select: (): Select => {
      const position = $.CONSUME(K.select).startOffset;
      let distinct: Select['distinct'];
      $.OPTION(() => {
        distinct = $.OR<Select['distinct']>([
          { ALT: () => ($.CONSUME(K.all), undefined) },
          { ALT: () => $.SUBRULE(rules.distinct) },
        ]);
      });
      const items = $.OPTION1(() => $.SUBRULE(rules.selectList)) ?? [];
      if (distinct !== undefined && items.length === 0) throw $.syntaxErrorAt($.LA(1));
      const into = $.OPTION2(() => $.SUBRULE(rules.into));
      const from = $.OPTION3(() => {
        $.CONSUME(K.from);
        return $.SUBRULE(fromRules.fromList);
      });
      const asOf = $.OPTION8(() => $.SUBRULE(fromRules.asOfClause));
      const where = $.OPTION4(() => $.SUBRULE(rules.whereClause));
      const groupBy = $.OPTION5(() => $.SUBRULE(rules.groupBy));
      const having = $.OPTION6(() => {
        $.CONSUME(K.having);
        return $.SUBRULE(expressionRules.expr);
      });
      const windows = $.OPTION7(() => $.SUBRULE(windowRules.windowClause)) ?? [];
      const rest = { from: from ?? [], where, groupBy, having, windows, position };
      const target = into === undefined ? {} : { into };
      return { kind: 'select', distinct, items, asOf, ...target, ...rest };
    },

    into: (): IntoTable => {
      $.CONSUME(K.into);
      let persistence: IntoTable['persistence'] = 'permanent';
      $.OPTION({
        GATE: () => !$.isSecond(T.Dot),
        DEF: () => {
          persistence = $.OR<IntoTable['persistence']>([
            { ALT: () => ($.CONSUME(K.temporary), 'temporary') },
            { ALT: () => ($.CONSUME(K.temp), 'temporary') },
            { ALT: () => ($.CONSUME(K.unlogged), 'unlogged') },
          ]);
        },
      });
      $.OPTION1(() => $.CONSUME(K.table));
      return { name: $.SUBRULE(nameRules.qualifiedName), persistence };
    },

    distinct: (): 'all' | Expr[] => {
      $.CONSUME(K.distinct);
      const on = $.OPTION(() => {
        $.CONSUME(K.on);
        $.CONSUME(T.LeftParen);
        const list = $.SUBRULE(expressionRules.expressionList);
        $.CONSUME(T.RightParen);
        return list;
      });
      return on ?? 'all';
    },

    whereClause: (): Expr => {
      $.CONSUME(K.where);
      return $.SUBRULE(expressionRules.expr);
    },

    groupBy: (): GroupBy => {
      $.CONSUME(K.group);
      $.CONSUME(K.by);
      let isDistinct = false;
      $.OPTION(() => {
        isDistinct = $.OR([
          { ALT: () => ($.CONSUME(K.distinct), true) },
          { ALT: () => ($.CONSUME(K.all), false) },
        ]);
      });
      const items = $.SUBRULE(rules.groupingItems);
      return { isDistinct, items };
    },

    groupingItems: (): GroupingItem[] => $.commaSeparated(rules.groupingItem),

    groupingItem: (): GroupingItem => {
      const position = $.here();
      return $.OR<GroupingItem>([
        {
          GATE: () => $.isSecond(T.RightParen),
          ALT: () => {
            $.CONSUME(T.LeftParen);
            $.CONSUME(T.RightParen);
            return { kind: 'all', items: [], position };
          },
        },
        {
          GATE: () => $.isSecond(K.sets),
          ALT: () => {
            $.CONSUME(K.grouping);
            $.CONSUME(K.sets);
            $.CONSUME1(T.LeftParen);
            const items = $.SUBRULE(rules.groupingItems);
            $.CONSUME1(T.RightParen);
            return { kind: 'grouping sets', items, position };
          },
        },
        {
          GATE: () => $.isSecond(T.LeftParen),
          ALT: () => {
            const kind = $.OR1<'rollup' | 'cube'>([
              { ALT: () => ($.CONSUME(K.rollup), 'rollup') },
              { ALT: () => ($.CONSUME(K.cube), 'cube') },
            ]);
            $.CONSUME2(T.LeftParen);
            const items = $.commaSeparated(rules.groupingExpression);
            $.CONSUME2(T.RightParen);
            return { kind, items, position };
          },
        },
        { ALT: () => $.SUBRULE1(rules.groupingExpression) },
      ]);
    },

    /** Parses a GROUP BY expression, or a parenthesized list of expressions. */
    groupingExpression: (): GroupingItem => {
      const isParenthesized = $.isNext(T.LeftParen);
      const expr = $.SUBRULE(expressionRules.expr);
      return isParenthesized ? toGroupingItem(expr) : expr;
    },

    selectList: (): SelectItem[] => $.commaSeparated(rules.selectItem),

    selectItem: (): SelectItem =>
      $.OR<SelectItem>([
        {
          ALT: () => ({
            kind: 'select star',
            qualifier: [],
            position: $.CONSUME(T.Star).startOffset,
          }),
        },
        {
          ALT: () => {
            const position = $.here();
            const expr = $.SUBRULE(expressionRules.expr);
            let alias: string | undefined;
            $.OPTION(() => {
              alias = $.OR1([
                {
                  ALT: () => {
                    $.CONSUME(K.as);
                    return valueOf($.CONSUME(T.ColumnLabel));
                  },
                },
                { ALT: () => valueOf($.CONSUME(T.BareLabel)) },
              ]);
            });
            if (expr.kind === 'star ref') {
              return { kind: 'select star', qualifier: expr.qualifier, position };
            }
            return { kind: 'select expr', expr, alias, position };
          },
        },
      ]),

    // -- LIMIT and locks ------------------------------------------------------------------------------------------

    limits: (): Limits => {
      const limits: Limits = {
        limit: undefined,
        hasLimit: false,
        offset: undefined,
        withTies: false,
        locking: [],
      };
      $.MANY(() => {
        $.OR([
          { ALT: () => $.SUBRULE(rules.limitClause, { ARGS: [limits] }) },
          { ALT: () => $.SUBRULE(rules.fetchClause, { ARGS: [limits] }) },
          { ALT: () => $.SUBRULE(rules.offsetClause, { ARGS: [limits] }) },
          { ALT: () => $.SUBRULE(rules.lockingClause, { ARGS: [limits] }) },
        ]);
      });
      return limits;
    },

    limitClause: (limits: Limits): void => {
      const word = $.CONSUME(K.limit);
      expectNoLimit($, limits, word);
      const limit = $.OR<Expr | undefined>([
        { ALT: () => ($.CONSUME(K.all), undefined) },
        { ALT: () => $.SUBRULE(expressionRules.expr) },
      ]);
      $.OPTION(() => {
        $.CONSUME(T.Comma);
        if ($.RECORDING_PHASE) return;
        const message = 'LIMIT #,# syntax is not supported';
        throw $.errorAt(word.startOffset, message, 'Use separate LIMIT and OFFSET clauses.');
      });
      const isNull = limit?.kind === 'null';
      setLimit($, limits, isNull ? undefined : limit);
    },

    fetchClause: (limits: Limits): void => {
      const word = $.CONSUME(K.fetch);
      expectNoLimit($, limits, word);
      const position = word.startOffset;
      $.OR([{ ALT: () => $.CONSUME(K.first) }, { ALT: () => $.CONSUME(K.next) }]);
      // The count defaults to 1. ROW and ROWS are checked first, because they would otherwise be parsed as a column
      // name.
      let limit: Expr = literalOne(position);
      $.OPTION({
        GATE: () => !$.isNext(K.row) && !$.isNext(K.rows),
        DEF: () => {
          limit = $.SUBRULE(expressionRules.expression, { ARGS: [POWER.sign, true] });
        },
      });
      $.SUBRULE(rules.rowWord);
      $.OR2([
        { ALT: () => $.CONSUME(K.only) },
        {
          ALT: () => {
            $.CONSUME(K.with);
            $.CONSUME(K.ties);
            if (!$.RECORDING_PHASE) limits.withTies = true;
          },
        },
      ]);
      setLimit($, limits, limit);
    },

    rowWord: (): void => {
      $.OR([{ ALT: () => $.CONSUME(K.row) }, { ALT: () => $.CONSUME(K.rows) }]);
    },

    offsetClause: (limits: Limits): void => {
      const word = $.CONSUME(K.offset);
      const offset = $.SUBRULE(expressionRules.expr);
      $.OPTION(() => $.SUBRULE(rules.rowWord));
      if ($.RECORDING_PHASE) return;
      if (limits.offset !== undefined) throw $.syntaxErrorAt(word);
      limits.offset = offset;
    },

    lockingClause: (limits: Limits): void => {
      const position = $.CONSUME(K.for).startOffset;
      const strength = $.SUBRULE(rules.lockStrength);
      const of = $.OPTION(() => {
        $.CONSUME(K.of);
        return $.SUBRULE(nameRules.qualifiedNameList);
      });
      const wait =
        $.OPTION1(() =>
          $.OR<LockingClause['wait']>([
            { ALT: () => ($.CONSUME(K.nowait), 'nowait') },
            {
              ALT: () => {
                $.CONSUME(K.skip);
                $.CONSUME(K.locked);
                return 'skip locked';
              },
            },
          ]),
        ) ?? 'block';
      if ($.RECORDING_PHASE || strength === undefined) return;
      const qualified = of?.find(({ schema }) => schema !== undefined);
      if (qualified !== undefined) {
        const message = `FOR ${strength.toUpperCase()} must specify unqualified relation names`;
        throw $.errorAt(qualified.position, message);
      }
      limits.locking.push({ strength, of: of ?? [], wait, position });
    },

    /** Returns undefined for FOR READ ONLY, which takes no locks. */
    lockStrength: (): LockingClause['strength'] | undefined =>
      $.OR<LockingClause['strength'] | undefined>([
        { ALT: () => ($.CONSUME(K.update), 'update') },
        { ALT: () => ($.CONSUME(K.share), 'share') },
        {
          ALT: () => {
            $.CONSUME(K.no);
            $.CONSUME(K.key);
            $.CONSUME1(K.update);
            return 'no key update';
          },
        },
        {
          ALT: () => {
            $.CONSUME1(K.key);
            $.CONSUME1(K.share);
            return 'key share';
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.read);
            $.CONSUME(K.only);
            return undefined;
          },
        },
      ]),
  });

  forwardRules.query = rules.query;
  forwardRules.queryAfter = rules.queryAfter;
  dispatch.addStatement(rules.topLevelDataStatement);
  return rules;
}

function expectNoLimit($: Parser, limits: Limits, word: IToken): void {
  if (!$.RECORDING_PHASE && limits.hasLimit) throw $.syntaxErrorAt(word);
}

function setLimit($: Parser, limits: Limits, limit: Expr | undefined): void {
  if ($.RECORDING_PHASE) return;
  limits.hasLimit = true;
  limits.limit = limit;
}

function toQuery(
  withClause: WithClause | undefined,
  body: QueryBody,
  orderBy: readonly SortItem[],
  limits: Limits,
  position: number,
): Query {
  const { limit, offset, withTies, locking } = limits;
  return {
    kind: 'query',
    with: withClause,
    body,
    orderBy,
    limit,
    offset,
    withTies,
    locking,
    position,
  };
}

/** In GROUP BY, `(a, (b, c))` is a list of grouping expressions and not a row value. */
function toGroupingItem(expr: Expr): GroupingItem {
  if (expr.kind !== 'row') return expr;
  return { kind: 'all', items: expr.fields.map(toGroupingItem), position: expr.position };
}

/** Returns the placeholder for a query whose parsing is deferred. */
function emptyQuery(position: number): Query {
  return queryOf({ kind: 'values', rows: [], position });
}

/** Wraps a query body in a `Query` that has no other clauses. */
export function queryOf(body: QueryBody): Query {
  const limits = { limit: undefined, hasLimit: false, offset: undefined, withTies: false };
  return toQuery(undefined, body, [], { ...limits, locking: [] }, body.position);
}

/**
 * Moves the clauses that follow a parenthesized query into that query. If both have the same kind of clause, the two
 * levels are kept.
 */
function merged(outer: Query, inner: Query): Query {
  const isTwice =
    (outer.with !== undefined && inner.with !== undefined) ||
    (outer.orderBy.length > 0 && inner.orderBy.length > 0) ||
    (outer.limit !== undefined && inner.limit !== undefined) ||
    (outer.offset !== undefined && inner.offset !== undefined);
  if (isTwice) return outer;
  return {
    ...inner,
    with: outer.with ?? inner.with,
    orderBy: outer.orderBy.length > 0 ? outer.orderBy : inner.orderBy,
    limit: outer.limit ?? inner.limit,
    offset: outer.offset ?? inner.offset,
    withTies: outer.withTies || inner.withTies,
    locking: [...inner.locking, ...outer.locking],
  };
}
