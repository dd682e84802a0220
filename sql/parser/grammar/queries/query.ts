/**
 * Queries: WITH, set operations, SELECT, VALUES, and what follows them. FROM is in `grammar-from.ts`.
 */
import type { IToken } from 'chevrotain';
import type { Delete, Insert, Merge, RowStatement, Update } from '../../ast/ast-change.ts';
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
import { POWER } from '../expressions/expression.ts';
import { FromGrammar } from './from.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

/** The LIMIT, OFFSET, FETCH and FOR clauses parsed so far. */
interface Limits {
  limit: Expr | undefined;
  hasLimit: boolean;
  offset: Expr | undefined;
  withTies: boolean;
  readonly locking: LockingClause[];
}

export abstract class QueryGrammar extends FromGrammar {
  protected abstract readonly insert: Rule<Insert, [withClause: WithClause | undefined]>;
  protected abstract readonly update: Rule<Update, [withClause: WithClause | undefined]>;
  protected abstract readonly delete: Rule<Delete, [withClause: WithClause | undefined]>;
  protected abstract readonly merge: Rule<Merge, [withClause: WithClause | undefined]>;

  protected readonly query: Rule<Query> = this.RULE('query', (): Query => {
    const position = this.here();
    const later = this.deferIfDeep(() => this.SUBRULE(this.query), emptyQuery(position), false);
    if (later !== undefined) return later;
    const outer = this.enter();
    const withClause = this.OPTION(() => this.SUBRULE(this.withClause));
    const query = this.SUBRULE(this.queryRest, { ARGS: [withClause, position] });
    this.leave(outer);
    return query;
  });

  /** Parses a query, INSERT, UPDATE, DELETE or MERGE. These statements can be prepared, explained or used in WITH. */
  protected readonly dataStatement: Rule<Query | RowStatement> = this.RULE(
    'dataStatement',
    (): Query | RowStatement => {
      const position = this.here();
      const later = this.deferIfDeep<Query | RowStatement>(
        () => this.SUBRULE(this.dataStatement),
        emptyQuery(position),
        false,
      );
      if (later !== undefined) return later;
      const outer = this.enter();
      const withClause = this.OPTION(() => this.SUBRULE(this.withClause));
      const statement = this.OR<Query | RowStatement>([
        { ALT: () => this.SUBRULE(this.queryRest, { ARGS: [withClause, position] }) },
        { ALT: () => this.SUBRULE(this.insert, { ARGS: [withClause] }) },
        { ALT: () => this.SUBRULE(this.update, { ARGS: [withClause] }) },
        { ALT: () => this.SUBRULE(this.delete, { ARGS: [withClause] }) },
        { ALT: () => this.SUBRULE(this.merge, { ARGS: [withClause] }) },
      ]);
      this.leave(outer);
      return statement;
    },
  );

  protected readonly queryRest: Rule<
    Query,
    [withClause: WithClause | undefined, position: number]
  > = this.RULE('queryRest', (withClause: WithClause | undefined, position: number): Query => {
    const first = this.SUBRULE(this.queryOperand);
    return this.SUBRULE(this.queryAfter, { ARGS: [first, withClause, position] });
  });

  protected readonly queryAfter: Rule<
    Query,
    [first: QueryBody, withClause: WithClause | undefined, position: number]
  > = this.RULE(
    'queryAfter',
    (first: QueryBody, withClause: WithClause | undefined, position: number): Query => {
      const left = this.SUBRULE(this.intersections, { ARGS: [first] });
      const body = this.SUBRULE(this.unions, { ARGS: [left] });
      const orderBy = this.OPTION(() => this.SUBRULE(this.orderBy)) ?? [];
      const limits = this.SUBRULE(this.limits);
      const query = toQuery(withClause, body, orderBy, limits, position);
      return body.kind === 'query' && !this.isDeferredPart(body) ? merged(query, body) : query;
    },
  );

  protected readonly intersections: Rule<QueryBody, [first: QueryBody]> = this.RULE(
    'intersections',
    (first: QueryBody): QueryBody => {
      let left = first;
      let length = 0;
      this.MANY(() => {
        this.checkChain(++length);
        const position = this.CONSUME(K.intersect).startOffset;
        const all = this.SUBRULE(this.setQuantifier);
        const right = this.SUBRULE(this.queryOperand);
        left = { kind: 'set operation', operator: 'intersect', all, left, right, position };
      });
      return left;
    },
  );

  protected readonly unions: Rule<QueryBody, [first: QueryBody]> = this.RULE(
    'unions',
    (first: QueryBody): QueryBody => {
      let left = first;
      let length = 0;
      this.MANY(() => {
        this.checkChain(++length);
        const position = this.here();
        const operator = this.OR<SetOperation['operator']>([
          { ALT: () => (this.CONSUME(K.union), 'union') },
          { ALT: () => (this.CONSUME(K.except), 'except') },
        ]);
        const all = this.SUBRULE(this.setQuantifier);
        const operand = this.SUBRULE(this.queryOperand);
        const right = this.SUBRULE(this.intersections, { ARGS: [operand] });
        left = { kind: 'set operation', operator, all, left, right, position };
      });
      return left;
    },
  );

  protected readonly setQuantifier: Rule<boolean> = this.RULE('setQuantifier', (): boolean => {
    let all = false;
    this.OPTION(() => {
      all = this.OR([
        { ALT: () => (this.CONSUME(K.all), true) },
        { ALT: () => (this.CONSUME(K.distinct), false) },
      ]);
    });
    return all;
  });

  protected readonly queryOperand: Rule<QueryBody> = this.RULE('queryOperand', (): QueryBody =>
    this.OR<QueryBody>([
      { ALT: () => this.SUBRULE(this.select) },
      { ALT: () => this.SUBRULE(this.values) },
      { ALT: () => this.SUBRULE(this.tableQuery) },
      {
        ALT: () => {
          this.CONSUME(T.LeftParen);
          const query = this.SUBRULE(this.query);
          this.CONSUME(T.RightParen);
          return query;
        },
      },
    ]),
  );

  protected readonly withClause: Rule<WithClause> = this.RULE('withClause', (): WithClause => {
    const position = this.CONSUME(K.with).startOffset;
    const recursive = this.OPTION(() => this.CONSUME(K.recursive)) !== undefined;
    const ctes: CommonTableExpr[] = [];
    this.AT_LEAST_ONE_SEP({
      SEP: T.Comma,
      DEF: () => {
        ctes.push(this.SUBRULE(this.commonTableExpr));
      },
    });
    return { recursive, ctes, position };
  });

  protected readonly commonTableExpr: Rule<CommonTableExpr> = this.RULE(
    'commonTableExpr',
    (): CommonTableExpr => {
      const { name, position } = this.SUBRULE(this.identifier);
      const columns = this.OPTION(() => this.SUBRULE(this.parenthesizedNames)) ?? [];
      this.CONSUME(K.as);
      const negated = this.OPTION1(() => this.CONSUME(K.not)) !== undefined;
      const word = this.OPTION2(() => this.CONSUME(K.materialized));
      if (negated && word === undefined) throw this.syntaxErrorAt(this.LA(1));
      this.CONSUME(T.LeftParen);
      const statement = this.SUBRULE(this.dataStatement);
      this.CONSUME(T.RightParen);
      const search = this.OPTION3(() => this.SUBRULE(this.searchClause));
      const cycle = this.OPTION4(() => this.SUBRULE(this.cycleClause));
      const materialized = word === undefined ? undefined : !negated;
      const names = this.list(columns).map((column) => column.name);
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
  );

  protected readonly searchClause: Rule<SearchClause> = this.RULE(
    'searchClause',
    (): SearchClause => {
      const position = this.CONSUME(K.search).startOffset;
      const isDepthFirst = this.OR([
        { ALT: () => (this.CONSUME(K.depth), true) },
        { ALT: () => (this.CONSUME(K.breadth), false) },
      ]);
      this.CONSUME(K.first);
      this.CONSUME(K.by);
      const columns = this.SUBRULE(this.names);
      this.CONSUME(K.set);
      const sequence = this.SUBRULE(this.identifier).name;
      return { isDepthFirst, columns, sequence, position };
    },
  );

  protected readonly cycleClause: Rule<CycleClause> = this.RULE('cycleClause', (): CycleClause => {
    const position = this.CONSUME(K.cycle).startOffset;
    const columns = this.SUBRULE(this.names);
    this.CONSUME(K.set);
    const mark = this.SUBRULE(this.identifier).name;
    const values = this.OPTION(() => {
      this.CONSUME(K.to);
      const to = this.SUBRULE(this.constant);
      this.CONSUME(K.default);
      return { to, otherwise: this.SUBRULE1(this.constant) };
    });
    this.CONSUME(K.using);
    const path = this.SUBRULE1(this.identifier).name;
    return { columns, mark, values, path, position };
  });

  /** Parses a single literal, without any operator after it. */
  protected readonly constant: Rule<Expr> = this.RULE('constant', (): Expr =>
    this.OR<Expr>([
      { ALT: () => this.SUBRULE(this.literal) },
      { ALT: () => this.SUBRULE(this.typedLiteral) },
    ]),
  );

  protected readonly names: Rule<string[]> = this.RULE('names', (): string[] => {
    const names: string[] = [];
    this.AT_LEAST_ONE_SEP({
      SEP: T.Comma,
      DEF: () => {
        names.push(this.SUBRULE(this.identifier).name);
      },
    });
    return names;
  });

  protected readonly values: Rule<QueryBody> = this.RULE('values', (): QueryBody => {
    const position = this.CONSUME(K.values).startOffset;
    return { kind: 'values', rows: this.SUBRULE(this.rowList), position };
  });

  /** `(a, b), (c, d)` */
  protected readonly rowList: Rule<Expr[][]> = this.RULE('rowList', (): Expr[][] => {
    const rows = this.takeLongList(true)?.rows.slice() ?? [];
    this.AT_LEAST_ONE_SEP({
      SEP: T.Comma,
      DEF: () => {
        rows.push(this.SUBRULE(this.valuesRow));
      },
    });
    return rows;
  });

  protected readonly valuesRow: Rule<Expr[]> = this.RULE('valuesRow', (): Expr[] => {
    this.CONSUME(T.LeftParen);
    const row = this.SUBRULE(this.expressionList);
    this.CONSUME(T.RightParen);
    return row;
  });

  /** `TABLE t` is `SELECT * FROM t`. */
  protected readonly tableQuery: Rule<QueryBody> = this.RULE('tableQuery', (): QueryBody => {
    const position = this.CONSUME(K.table).startOffset;
    const table = this.SUBRULE(this.bareRelation);
    const asOf = this.OPTION(() => this.SUBRULE(this.asOfClause));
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
  });

  protected readonly select: Rule<Select> = this.RULE('select', (): Select => {
    const position = this.CONSUME(K.select).startOffset;
    let distinct: Select['distinct'];
    this.OPTION(() => {
      distinct = this.OR<Select['distinct']>([
        { ALT: () => (this.CONSUME(K.all), undefined) },
        { ALT: () => this.SUBRULE(this.distinct) },
      ]);
    });
    const items = this.OPTION1(() => this.SUBRULE(this.selectList)) ?? [];
    if (distinct !== undefined && items.length === 0) throw this.syntaxErrorAt(this.LA(1));
    const into = this.OPTION2(() => this.SUBRULE(this.into));
    const from = this.OPTION3(() => {
      this.CONSUME(K.from);
      return this.SUBRULE(this.fromList);
    });
    const asOf = this.OPTION8(() => this.SUBRULE(this.asOfClause));
    const where = this.OPTION4(() => this.SUBRULE(this.whereClause));
    const groupBy = this.OPTION5(() => this.SUBRULE(this.groupBy));
    const having = this.OPTION6(() => {
      this.CONSUME(K.having);
      return this.SUBRULE(this.expr);
    });
    const windows = this.OPTION7(() => this.SUBRULE(this.windowClause)) ?? [];
    const rest = { from: from ?? [], where, groupBy, having, windows, position };
    const target = into === undefined ? {} : { into };
    return { kind: 'select', distinct, items, asOf, ...target, ...rest };
  });

  protected readonly into: Rule<IntoTable> = this.RULE('into', (): IntoTable => {
    this.CONSUME(K.into);
    let persistence: IntoTable['persistence'] = 'permanent';
    this.OPTION({
      GATE: () => !this.isSecond(T.Dot),
      DEF: () => {
        persistence = this.OR<IntoTable['persistence']>([
          { ALT: () => (this.CONSUME(K.temporary), 'temporary') },
          { ALT: () => (this.CONSUME(K.temp), 'temporary') },
          { ALT: () => (this.CONSUME(K.unlogged), 'unlogged') },
        ]);
      },
    });
    this.OPTION1(() => this.CONSUME(K.table));
    return { name: this.SUBRULE(this.qualifiedName), persistence };
  });

  protected readonly distinct: Rule<'all' | Expr[]> = this.RULE('distinct', (): 'all' | Expr[] => {
    this.CONSUME(K.distinct);
    const on = this.OPTION(() => {
      this.CONSUME(K.on);
      this.CONSUME(T.LeftParen);
      const list = this.SUBRULE(this.expressionList);
      this.CONSUME(T.RightParen);
      return list;
    });
    return on ?? 'all';
  });

  protected readonly whereClause: Rule<Expr> = this.RULE('whereClause', (): Expr => {
    this.CONSUME(K.where);
    return this.SUBRULE(this.expr);
  });

  protected readonly groupBy: Rule<GroupBy> = this.RULE('groupBy', (): GroupBy => {
    this.CONSUME(K.group);
    this.CONSUME(K.by);
    let isDistinct = false;
    this.OPTION(() => {
      isDistinct = this.OR([
        { ALT: () => (this.CONSUME(K.distinct), true) },
        { ALT: () => (this.CONSUME(K.all), false) },
      ]);
    });
    const items = this.SUBRULE(this.groupingItems);
    return { isDistinct, items };
  });

  protected readonly groupingItems: Rule<GroupingItem[]> = this.RULE(
    'groupingItems',
    (): GroupingItem[] => {
      const items: GroupingItem[] = [];
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          items.push(this.SUBRULE(this.groupingItem));
        },
      });
      return items;
    },
  );

  protected readonly groupingItem: Rule<GroupingItem> = this.RULE(
    'groupingItem',
    (): GroupingItem => {
      const position = this.here();
      return this.OR<GroupingItem>([
        {
          GATE: () => this.isSecond(T.RightParen),
          ALT: () => {
            this.CONSUME(T.LeftParen);
            this.CONSUME(T.RightParen);
            return { kind: 'all', items: [], position };
          },
        },
        {
          GATE: () => this.isSecond(K.sets),
          ALT: () => {
            this.CONSUME(K.grouping);
            this.CONSUME(K.sets);
            this.CONSUME1(T.LeftParen);
            const items = this.SUBRULE(this.groupingItems);
            this.CONSUME1(T.RightParen);
            return { kind: 'grouping sets', items, position };
          },
        },
        {
          GATE: () => this.isSecond(T.LeftParen),
          ALT: () => {
            const kind = this.OR1<'rollup' | 'cube'>([
              { ALT: () => (this.CONSUME(K.rollup), 'rollup') },
              { ALT: () => (this.CONSUME(K.cube), 'cube') },
            ]);
            this.CONSUME2(T.LeftParen);
            const items: GroupingItem[] = [];
            this.AT_LEAST_ONE_SEP({
              SEP: T.Comma,
              DEF: () => {
                items.push(this.SUBRULE(this.groupingExpression));
              },
            });
            this.CONSUME2(T.RightParen);
            return { kind, items, position };
          },
        },
        { ALT: () => this.SUBRULE1(this.groupingExpression) },
      ]);
    },
  );

  /** Parses a GROUP BY expression, or a parenthesized list of expressions. */
  protected readonly groupingExpression: Rule<GroupingItem> = this.RULE(
    'groupingExpression',
    (): GroupingItem => {
      const isParenthesized = this.isNext(T.LeftParen);
      const expr = this.SUBRULE(this.expr);
      return isParenthesized ? toGroupingItem(expr) : expr;
    },
  );

  protected readonly selectList: Rule<SelectItem[]> = this.RULE('selectList', (): SelectItem[] => {
    const items: SelectItem[] = [];
    this.AT_LEAST_ONE_SEP({
      SEP: T.Comma,
      DEF: () => {
        items.push(this.SUBRULE(this.selectItem));
      },
    });
    return items;
  });

  protected readonly selectItem: Rule<SelectItem> = this.RULE('selectItem', (): SelectItem =>
    this.OR<SelectItem>([
      {
        ALT: () => ({
          kind: 'select star',
          qualifier: [],
          position: this.CONSUME(T.Star).startOffset,
        }),
      },
      {
        ALT: () => {
          const position = this.here();
          const expr = this.SUBRULE(this.expr);
          let alias: string | undefined;
          this.OPTION(() => {
            alias = this.OR1([
              {
                ALT: () => {
                  this.CONSUME(K.as);
                  return valueOf(this.CONSUME(T.ColumnLabel));
                },
              },
              { ALT: () => valueOf(this.CONSUME(T.BareLabel)) },
            ]);
          });
          if (expr.kind === 'star ref') {
            return { kind: 'select star', qualifier: expr.qualifier, position };
          }
          return { kind: 'select expr', expr, alias, position };
        },
      },
    ]),
  );

  protected readonly returning: Rule<SelectItem[]> = this.RULE('returning', (): SelectItem[] => {
    this.CONSUME(K.returning);
    return this.SUBRULE(this.selectList);
  });

  // -- LIMIT and locks ------------------------------------------------------------------------------------------

  protected readonly limits: Rule<Limits> = this.RULE('limits', (): Limits => {
    const limits: Limits = {
      limit: undefined,
      hasLimit: false,
      offset: undefined,
      withTies: false,
      locking: [],
    };
    this.MANY(() => {
      this.OR([
        { ALT: () => this.SUBRULE(this.limitClause, { ARGS: [limits] }) },
        { ALT: () => this.SUBRULE(this.fetchClause, { ARGS: [limits] }) },
        { ALT: () => this.SUBRULE(this.offsetClause, { ARGS: [limits] }) },
        { ALT: () => this.SUBRULE(this.lockingClause, { ARGS: [limits] }) },
      ]);
    });
    return limits;
  });

  #expectNoLimit(limits: Limits, word: IToken): void {
    if (!this.RECORDING_PHASE && limits.hasLimit) throw this.syntaxErrorAt(word);
  }

  #setLimit(limits: Limits, limit: Expr | undefined): void {
    if (this.RECORDING_PHASE) return;
    limits.hasLimit = true;
    limits.limit = limit;
  }

  protected readonly limitClause: Rule<void, [limits: Limits]> = this.RULE(
    'limitClause',
    (limits: Limits): void => {
      const word = this.CONSUME(K.limit);
      this.#expectNoLimit(limits, word);
      const limit = this.OR<Expr | undefined>([
        { ALT: () => (this.CONSUME(K.all), undefined) },
        { ALT: () => this.SUBRULE(this.expr) },
      ]);
      this.OPTION(() => {
        this.CONSUME(T.Comma);
        if (this.RECORDING_PHASE) return;
        const message = 'LIMIT #,# syntax is not supported';
        throw this.errorAt(word.startOffset, message, 'Use separate LIMIT and OFFSET clauses.');
      });
      const isNull = limit?.kind === 'null';
      this.#setLimit(limits, isNull ? undefined : limit);
    },
  );

  protected readonly fetchClause: Rule<void, [limits: Limits]> = this.RULE(
    'fetchClause',
    (limits: Limits): void => {
      const word = this.CONSUME(K.fetch);
      this.#expectNoLimit(limits, word);
      const position = word.startOffset;
      this.OR([{ ALT: () => this.CONSUME(K.first) }, { ALT: () => this.CONSUME(K.next) }]);
      // The count defaults to 1. ROW and ROWS are checked first, because they would otherwise be parsed as a column
      // name.
      let limit: Expr = { kind: 'number', text: '1', isInteger: true, position };
      this.OPTION({
        GATE: () => !this.isNext(K.row) && !this.isNext(K.rows),
        DEF: () => {
          limit = this.SUBRULE(this.expression, { ARGS: [POWER.sign, true] });
        },
      });
      this.SUBRULE(this.rowWord);
      this.OR2([
        { ALT: () => this.CONSUME(K.only) },
        {
          ALT: () => {
            this.CONSUME(K.with);
            this.CONSUME(K.ties);
            if (!this.RECORDING_PHASE) limits.withTies = true;
          },
        },
      ]);
      this.#setLimit(limits, limit);
    },
  );

  protected readonly rowWord: Rule<void> = this.RULE('rowWord', (): void => {
    this.OR([{ ALT: () => this.CONSUME(K.row) }, { ALT: () => this.CONSUME(K.rows) }]);
  });

  protected readonly offsetClause: Rule<void, [limits: Limits]> = this.RULE(
    'offsetClause',
    (limits: Limits): void => {
      const word = this.CONSUME(K.offset);
      const offset = this.SUBRULE(this.expr);
      this.OPTION(() => this.SUBRULE(this.rowWord));
      if (this.RECORDING_PHASE) return;
      if (limits.offset !== undefined) throw this.syntaxErrorAt(word);
      limits.offset = offset;
    },
  );

  protected readonly lockingClause: Rule<void, [limits: Limits]> = this.RULE(
    'lockingClause',
    (limits: Limits): void => {
      const position = this.CONSUME(K.for).startOffset;
      const strength = this.SUBRULE(this.lockStrength);
      const of = this.OPTION(() => {
        this.CONSUME(K.of);
        return this.SUBRULE(this.qualifiedNameList);
      });
      const wait =
        this.OPTION1(() =>
          this.OR<LockingClause['wait']>([
            { ALT: () => (this.CONSUME(K.nowait), 'nowait') },
            {
              ALT: () => {
                this.CONSUME(K.skip);
                this.CONSUME(K.locked);
                return 'skip locked';
              },
            },
          ]),
        ) ?? 'block';
      if (this.RECORDING_PHASE || strength === undefined) return;
      const qualified = of?.find(({ schema }) => schema !== undefined);
      if (qualified !== undefined) {
        const message = `FOR ${strength.toUpperCase()} must specify unqualified relation names`;
        throw this.errorAt(qualified.position, message);
      }
      limits.locking.push({ strength, of: of ?? [], wait, position });
    },
  );

  /** Returns undefined for FOR READ ONLY, which takes no locks. */
  protected readonly lockStrength: Rule<LockingClause['strength'] | undefined> = this.RULE(
    'lockStrength',
    (): LockingClause['strength'] | undefined =>
      this.OR<LockingClause['strength'] | undefined>([
        { ALT: () => (this.CONSUME(K.update), 'update') },
        { ALT: () => (this.CONSUME(K.share), 'share') },
        {
          ALT: () => {
            this.CONSUME(K.no);
            this.CONSUME(K.key);
            this.CONSUME1(K.update);
            return 'no key update';
          },
        },
        {
          ALT: () => {
            this.CONSUME1(K.key);
            this.CONSUME1(K.share);
            return 'key share';
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.read);
            this.CONSUME(K.only);
            return undefined;
          },
        },
      ]),
  );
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
