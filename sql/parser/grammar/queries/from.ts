/**
 * The grammar of FROM: tables, subqueries, functions and joins.
 *
 * Parentheses may hold a query or joined tables. With nested parentheses, the parser cannot tell which until later.
 * `parenthesizedSource` therefore returns either, and its caller turns a query into a derived table by adding the
 * alias.
 */
import type {
  AsOf,
  ColumnDefinition,
  Expr,
  FromItem,
  FunctionTable,
  Identifier,
  Join,
  QualifiedName,
  Query,
  RowsFrom,
  TableAlias,
  TableFunction,
  TableRef,
  TableSample,
  TypeName,
} from '../../ast/ast.ts';
import { OperandGrammar } from '../expressions/operand.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

type FunctionRest = Pick<FunctionTable, 'withOrdinality' | 'alias' | 'columnDefinitions'>;
type FunctionAlias = Omit<FunctionRest, 'withOrdinality'>;

const CONTINUES_QUERY: ReadonlySet<unknown> = new Set([
  K.union,
  K.intersect,
  K.except,
  K.order,
  K.limit,
  K.offset,
  K.fetch,
  K.for,
]);

/** Keywords that are written like function calls but are not allowed as functions in FROM. */
const NO_FUNCTIONS: ReadonlySet<unknown> = new Set([K.exists, K.row, K.grouping]);

type TableCall = FunctionTable['call'];
type JoinCondition = Pick<Join, 'on' | 'using' | 'usingAlias'>;

export abstract class FromGrammar extends OperandGrammar {
  protected readonly fromList: Rule<FromItem[]> = this.RULE('fromList', (): FromItem[] => {
    const items: FromItem[] = [];
    this.AT_LEAST_ONE_SEP({
      SEP: T.Comma,
      DEF: () => {
        items.push(this.SUBRULE(this.fromItem));
      },
    });
    return items;
  });

  /** Parses AS OF SYSTEM TIME, which follows the FROM clause or is a transaction mode. */
  protected readonly asOfClause: Rule<AsOf> = this.RULE('asOfClause', (): AsOf => {
    const position = this.CONSUME(T.AsOf).startOffset;
    this.CONSUME(K.of);
    this.CONSUME(K.system);
    this.CONSUME(K.time);
    const start = this.here();
    return this.addAsOf(this.SUBRULE(this.expr), start, position);
  });

  protected readonly fromItem: Rule<FromItem> = this.RULE('fromItem', (): FromItem => {
    const outer = this.enter();
    const first = this.SUBRULE(this.tableSource);
    const item = this.SUBRULE(this.joins, { ARGS: [first] });
    this.leave(outer);
    return item;
  });

  protected readonly joins: Rule<FromItem, [first: FromItem]> = this.RULE(
    'joins',
    (first: FromItem): FromItem => {
      let left = first;
      this.MANY(() => {
        left = this.SUBRULE(this.join, { ARGS: [left] });
        this.grow();
      });
      return left;
    },
  );

  protected readonly join: Rule<Join, [left: FromItem]> = this.RULE(
    'join',
    (left: FromItem): Join => {
      const position = this.here();
      const natural = this.OPTION(() => this.CONSUME(K.natural)) !== undefined;
      const joinType = this.SUBRULE(this.joinType);
      if (natural && joinType === 'cross') throw this.syntaxErrorAt(this.LA(0));
      this.CONSUME(K.join);
      const source = this.SUBRULE(this.tableSource);
      const rest = { joinType, natural, left, alias: undefined, position };
      if (natural || joinType === 'cross') {
        if (!this.RECORDING_PHASE) {
          return { kind: 'join', ...rest, right: source, on: undefined, using: [] };
        }
      }
      // `a JOIN b JOIN c ON ... ON ...`: the condition of the first join comes last.
      const nested = this.OPTION1({
        GATE: () => !this.isNext(K.on) && !this.isNext(K.using),
        DEF: () => this.SUBRULE(this.nestedJoin, { ARGS: [source] }),
      });
      const right = nested ?? source;
      const condition = this.SUBRULE(this.joinCondition);
      return { kind: 'join', ...rest, right, ...condition };
    },
  );

  /** Parses the joins that are nested in the right side of another join, up to that join's ON or USING. */
  protected readonly nestedJoin: Rule<FromItem, [left: FromItem]> = this.RULE(
    'nestedJoin',
    (left: FromItem): FromItem => {
      const outer = this.enter();
      let item = left;
      this.AT_LEAST_ONE(() => {
        item = this.SUBRULE(this.join, { ARGS: [item] });
        this.grow();
      });
      this.leave(outer);
      return item;
    },
  );

  protected readonly joinType: Rule<Join['joinType']> = this.RULE(
    'joinType',
    (): Join['joinType'] => {
      let joinType: Join['joinType'] = 'inner';
      this.OPTION(() => {
        joinType = this.OR<Join['joinType']>([
          { ALT: () => (this.CONSUME(K.inner), 'inner') },
          { ALT: () => (this.CONSUME(K.cross), 'cross') },
          { ALT: () => (this.CONSUME(K.left), 'left') },
          { ALT: () => (this.CONSUME(K.right), 'right') },
          { ALT: () => (this.CONSUME(K.full), 'full') },
        ]);
      });
      this.OPTION1({
        GATE: () => joinType !== 'inner' && joinType !== 'cross',
        DEF: () => this.CONSUME(K.outer),
      });
      return joinType;
    },
  );

  protected readonly joinCondition: Rule<JoinCondition> = this.RULE(
    'joinCondition',
    (): JoinCondition =>
      this.OR<JoinCondition>([
        {
          ALT: () => {
            this.CONSUME(K.on);
            return { on: this.SUBRULE(this.expr), using: [] as Identifier[] };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.using);
            const using = this.SUBRULE(this.parenthesizedNames);
            const usingAlias = this.OPTION(() => {
              this.CONSUME(K.as);
              return this.SUBRULE(this.identifier);
            });
            return { on: undefined, using, ...(usingAlias === undefined ? {} : { usingAlias }) };
          },
        },
      ]),
  );

  /** One table, function, subquery, or join in parentheses. */
  protected readonly tableSource: Rule<FromItem> = this.RULE('tableSource', (): FromItem => {
    const item = this.OR<FromItem>([
      { ALT: () => this.SUBRULE(this.lateralSource) },
      {
        ALT: () => {
          const position = this.here();
          const content = this.SUBRULE(this.parenthesizedSource);
          const alias = this.OPTION(() => this.SUBRULE(this.alias));
          return this.#toSource(content, false, alias, position);
        },
      },
      { GATE: () => this.isNext(K.only), ALT: () => this.SUBRULE(this.relation) },
      {
        GATE: () => this.#isSpecialCallNext(),
        ALT: () => this.SUBRULE(this.functionSource, { ARGS: [false] }),
        IGNORE_AMBIGUITIES: true,
      },
      { ALT: () => this.SUBRULE(this.namedSource) },
    ]);
    const sample = this.OPTION1({
      GATE: () => item.kind === 'table ref',
      DEF: () => this.SUBRULE(this.tableSample),
    });
    return sample === undefined ? item : ({ ...item, sample } as TableRef);
  });

  /**
   * Checks whether a call with special syntax follows, such as `current_date`, `CAST(a AS b)` or `EXTRACT(a FROM b)`.
   */
  #isSpecialCallNext(): boolean {
    const { tokenType } = this.LA(1);
    if (tokenType === K.cast || T.VALUE_FUNCTION_KEYWORDS.has(tokenType)) return true;
    if (tokenType === K.collation) return this.isSecond(K.for);
    return (
      T.CALL_KEYWORDS.has(tokenType) && !NO_FUNCTIONS.has(tokenType) && this.isSecond(T.LeftParen)
    );
  }

  protected readonly tableCall: Rule<TableCall> = this.RULE('tableCall', (): TableCall => {
    const position = this.here();
    return this.OR<Expr>([
      {
        GATE: () => this.#isSpecialCallNext(),
        ALT: () =>
          this.OR1<Expr>([
            { ALT: () => this.SUBRULE(this.valueFunction) },
            { ALT: () => this.SUBRULE(this.castCall) },
            { ALT: () => this.SUBRULE(this.collationCall) },
            { ALT: () => this.SUBRULE(this.specialCall) },
          ]),
        IGNORE_AMBIGUITIES: true,
      },
      {
        ALT: () => {
          const parts = this.SUBRULE(this.sourceName);
          return this.SUBRULE(this.callTail, { ARGS: [parts, position, true] });
        },
      },
    ]) as TableCall;
  });

  protected readonly tableSample: Rule<TableSample> = this.RULE('tableSample', (): TableSample => {
    this.CONSUME(K.tablesample);
    const method = this.SUBRULE(this.qualifiedName);
    this.CONSUME(T.LeftParen);
    const args = this.SUBRULE(this.expressionList);
    this.CONSUME(T.RightParen);
    const seed = this.OPTION(() => {
      this.CONSUME(K.repeatable);
      this.CONSUME1(T.LeftParen);
      const expr = this.SUBRULE(this.expr);
      this.CONSUME1(T.RightParen);
      return expr;
    });
    return { method, args, seed };
  });

  #toSource(
    content: Query | FromItem,
    lateral: boolean,
    alias: TableAlias | undefined,
    position: number,
  ): FromItem {
    if (this.RECORDING_PHASE) return content as FromItem;
    if (content.kind !== 'query') {
      return alias !== undefined && content.kind === 'join' ? { ...content, alias } : content;
    }
    if (alias === undefined) {
      const what = content.body.kind === 'values' ? 'VALUES' : 'subquery';
      const example = content.body.kind === 'values' ? 'VALUES ...' : 'SELECT ...';
      const hint = `For example, FROM (${example}) [AS] foo.`;
      throw this.errorAt(position, `${what} in FROM must have an alias`, hint);
    }
    return { kind: 'derived table', query: content, lateral, alias, position };
  }

  protected readonly lateralSource: Rule<FromItem> = this.RULE('lateralSource', (): FromItem => {
    this.CONSUME(K.lateral);
    const position = this.here();
    return this.OR<FromItem>([
      {
        ALT: () => {
          this.CONSUME(T.LeftParen);
          const query = this.SUBRULE(this.query);
          this.CONSUME(T.RightParen);
          const alias = this.OPTION(() => this.SUBRULE(this.alias));
          return this.#toSource(query, true, alias, position);
        },
      },
      {
        ALT: () => {
          const several = this.OPTION1({
            GATE: () => this.#isRowsFromNext(),
            DEF: () => this.SUBRULE(this.rowsFrom, { ARGS: [true] }),
          });
          if (!this.RECORDING_PHASE && several !== undefined) return several;
          return this.SUBRULE(this.functionSource, { ARGS: [true] });
        },
      },
    ]);
  });

  protected readonly parenthesizedSource: Rule<Query | FromItem> = this.RULE(
    'parenthesizedSource',
    (): Query | FromItem => {
      const outer = this.enter();
      const position = this.here();
      this.CONSUME(T.LeftParen);
      const content = this.OR<Query | FromItem>([
        { GATE: () => this.isQueryNext(), ALT: () => this.SUBRULE(this.query) },
        {
          GATE: () => this.isNext(T.LeftParen),
          ALT: () => this.SUBRULE(this.doubledSource, { ARGS: [position] }),
        },
        {
          ALT: () => {
            const first = this.SUBRULE(this.tableSource);
            return this.SUBRULE(this.requiredJoins, { ARGS: [first] });
          },
        },
      ]);
      this.CONSUME(T.RightParen);
      this.leave(outer);
      return content;
    },
  );

  /** Parses at least one join, because a single table in parentheses is a syntax error. */
  protected readonly requiredJoins: Rule<FromItem, [first: FromItem]> = this.RULE(
    'requiredJoins',
    (first: FromItem): FromItem => {
      const item = this.SUBRULE(this.joins, { ARGS: [first] });
      if (!this.RECORDING_PHASE && item === first) throw this.syntaxErrorAt(this.LA(1));
      return item;
    },
  );

  /**
   * Parses parenthesized content that itself starts with a parenthesis: either a query such as `((SELECT 1) UNION ...)`
   * or joined tables.
   */
  protected readonly doubledSource: Rule<Query | FromItem, [position: number]> = this.RULE(
    'doubledSource',
    (position: number): Query | FromItem => {
      const content = this.SUBRULE(this.parenthesizedSource);
      if (!this.RECORDING_PHASE && content.kind === 'query' && this.isNext(T.RightParen)) {
        return content;
      }
      const query = this.OPTION({
        GATE: () => content.kind === 'query' && CONTINUES_QUERY.has(this.LA(1).tokenType),
        DEF: () => this.SUBRULE(this.queryAfter, { ARGS: [content as Query, undefined, position] }),
      });
      if (!this.RECORDING_PHASE && query !== undefined) return query;
      const alias = this.OPTION1(() => this.SUBRULE(this.alias));
      const first = this.#toSource(content, false, alias, position);
      return this.SUBRULE(this.joins, { ARGS: [first] });
    },
  );

  protected readonly sourceName: Rule<string[]> = this.RULE('sourceName', (): string[] =>
    this.OR<string[]>([
      { ALT: () => this.SUBRULE(this.dottedName) },
      { ALT: () => [valueOf(this.CONSUME(T.TypeFunctionKeyword))] },
    ]),
  );

  /** Parses a FROM item that starts with a name: a table, a function call or ROWS FROM. */
  protected readonly namedSource: Rule<FromItem> = this.RULE('namedSource', (): FromItem => {
    const position = this.here();
    const several = this.OPTION3({
      GATE: () => this.#isRowsFromNext(),
      DEF: () => this.SUBRULE(this.rowsFrom, { ARGS: [false] }),
    });
    if (!this.RECORDING_PHASE && several !== undefined) return several;
    const isFunctionWord = T.TYPE_FUNCTION_KEYWORDS.has(this.LA(1).tokenType);
    const parts = this.SUBRULE(this.sourceName);
    const called = this.OPTION({
      GATE: () => this.isNext(T.LeftParen),
      DEF: () => {
        const call = this.SUBRULE(this.callTail, { ARGS: [parts, position, true] });
        const rest = this.SUBRULE(this.functionRest);
        return { kind: 'function table', call, lateral: false, ...rest, position } as const;
      },
    });
    if (!this.RECORDING_PHASE && called !== undefined) return called;
    if (isFunctionWord) throw this.syntaxErrorAt(this.LA(1));
    this.OPTION1(() => this.CONSUME(T.Star));
    const alias = this.OPTION2(() => this.SUBRULE(this.alias));
    const name = this.toQualifiedName(parts, position);
    return { kind: 'table ref', name, only: false, alias, position };
  });

  #isRowsFromNext(): boolean {
    return this.isNext(K.rows) && this.isSecond(K.from);
  }

  protected readonly rowsFrom: Rule<RowsFrom, [lateral: boolean]> = this.RULE(
    'rowsFrom',
    (lateral: boolean): RowsFrom => {
      const position = this.CONSUME(K.rows).startOffset;
      this.CONSUME(K.from);
      this.CONSUME(T.LeftParen);
      const functions: TableFunction[] = [];
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          functions.push(this.SUBRULE(this.tableFunction));
        },
      });
      this.CONSUME(T.RightParen);
      const rest = this.SUBRULE(this.functionRest);
      return { kind: 'rows from', functions, lateral, ...rest, position };
    },
  );

  protected readonly tableFunction: Rule<TableFunction> = this.RULE(
    'tableFunction',
    (): TableFunction => {
      const call = this.SUBRULE(this.tableCall);
      const columnDefinitions = this.OPTION(() => {
        this.CONSUME(K.as);
        this.CONSUME(T.LeftParen);
        const columns: ColumnDefinition[] = [];
        this.AT_LEAST_ONE_SEP({
          SEP: T.Comma,
          DEF: () => {
            const column = this.SUBRULE(this.identifier);
            columns.push({ ...column, type: this.SUBRULE(this.typeName) });
          },
        });
        this.CONSUME(T.RightParen);
        return columns;
      });
      return { call, columnDefinitions: columnDefinitions ?? [] };
    },
  );

  protected readonly functionSource: Rule<FunctionTable, [lateral: boolean]> = this.RULE(
    'functionSource',
    (lateral: boolean): FunctionTable => {
      const position = this.here();
      const call = this.SUBRULE(this.tableCall);
      const rest = this.SUBRULE(this.functionRest);
      return { kind: 'function table', call, lateral, ...rest, position };
    },
  );

  /** Parses the optional WITH ORDINALITY and alias after a table function or ROWS FROM. */
  protected readonly functionRest: Rule<FunctionRest> = this.RULE(
    'functionRest',
    (): FunctionRest => {
      const ordinality = this.OPTION(() => {
        this.CONSUME(K.with);
        return this.CONSUME(K.ordinality);
      });
      const names = this.OPTION1({
        GATE: () => this.isNext(K.as) || T.COLUMN_NAMES.has(this.LA(1).tokenType),
        DEF: () => this.SUBRULE(this.functionAlias),
      });
      return {
        withOrdinality: ordinality !== undefined,
        alias: names?.alias,
        columnDefinitions: names?.columnDefinitions ?? [],
      };
    },
  );

  /** `[AS] t`, `[AS] t (a, b)`, `[AS] t (a int, b text)`, `AS (a int)` */
  protected readonly functionAlias: Rule<FunctionAlias> = this.RULE(
    'functionAlias',
    (): FunctionAlias => {
      const position = this.here();
      const as = this.OPTION(() => this.CONSUME(K.as));
      const name = this.OPTION1(() => valueOf(this.CONSUME(T.ColumnName)));
      if (name === undefined && as === undefined) throw this.syntaxErrorAt(this.LA(1));
      const columns: { name: string; type: TypeName | undefined; position: number }[] = [];
      this.OPTION2(() => {
        this.CONSUME(T.LeftParen);
        this.AT_LEAST_ONE_SEP({
          SEP: T.Comma,
          DEF: () => {
            const at = this.here();
            const column = valueOf(this.CONSUME1(T.ColumnName));
            const type = this.OPTION3(() => this.SUBRULE(this.typeName));
            columns.push({ name: column, type, position: at });
          },
        });
        this.CONSUME(T.RightParen);
      });
      if (name === undefined && columns.length === 0) throw this.syntaxErrorAt(this.LA(1));
      const typed = columns.flatMap(({ type, ...column }) =>
        type === undefined ? [] : [{ ...column, type }],
      );
      const bare = columns.filter((column) => column.type === undefined);
      if (typed.length > 0 && bare.length > 0) throw this.syntaxErrorAt(this.LA(0));
      const aliasColumns = bare.map((column) => column.name);
      const alias = name === undefined ? undefined : { name, columns: aliasColumns, position };
      return { alias, columnDefinitions: typed };
    },
  );

  protected readonly alias: Rule<TableAlias> = this.RULE('alias', (): TableAlias => {
    this.OPTION(() => this.CONSUME(K.as));
    const { name, position } = this.SUBRULE(this.identifier);
    const columns = this.OPTION1(() => this.SUBRULE(this.parenthesizedNames)) ?? [];
    return { name, columns: this.list(columns).map((column) => column.name), position };
  });

  /** Parses `[ONLY] t [*] [alias]`, the target of UPDATE and DELETE. A following SET is not taken as the alias. */
  protected readonly relation: Rule<TableRef> = this.RULE('relation', (): TableRef => {
    const table = this.SUBRULE(this.bareRelation);
    const alias = this.OPTION({
      GATE: () => !this.isNext(K.set),
      DEF: () => this.SUBRULE(this.alias),
    });
    return { ...table, alias };
  });

  /** `t`, `t *`, `ONLY t`, `ONLY (t)` */
  protected readonly bareRelation: Rule<TableRef> = this.RULE('bareRelation', (): TableRef => {
    const position = this.here();
    const only = this.OPTION(() => this.CONSUME(K.only)) !== undefined;
    const name = this.OR<QualifiedName>([
      {
        GATE: () => only,
        ALT: () => {
          this.CONSUME(T.LeftParen);
          const inner = this.SUBRULE(this.qualifiedName);
          this.CONSUME(T.RightParen);
          return inner;
        },
      },
      { ALT: () => this.SUBRULE1(this.qualifiedName) },
    ]);
    this.OPTION1(() => this.CONSUME(T.Star));
    return { kind: 'table ref', name, only, alias: undefined, position };
  });

  /** Parses `WHERE condition` or `WHERE CURRENT OF cursor`. */
  protected readonly rowFilter: Rule<{ where: Expr | undefined; cursor: string | undefined }> =
    this.RULE('rowFilter', (): { where: Expr | undefined; cursor: string | undefined } => {
      this.CONSUME(K.where);
      let cursor: string | undefined;
      let where: Expr | undefined;
      this.OR([
        {
          GATE: () => this.isNext(K.current) && this.isSecond(K.of),
          ALT: () => {
            this.CONSUME(K.current);
            this.CONSUME(K.of);
            cursor = this.SUBRULE(this.identifier).name;
          },
        },
        {
          ALT: () => {
            where = this.SUBRULE(this.expr);
          },
        },
      ]);
      return { where, cursor };
    });
}
