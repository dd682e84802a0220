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
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { callGrammar } from '../expressions/call.ts';
import { expressionGrammar, isQueryNext } from '../expressions/expression.ts';
import { QUERY_CONTINUATIONS, operandGrammar } from '../expressions/operand.ts';
import { typeNameGrammar } from '../expressions/type-names.ts';
import { forwardGrammar } from '../forward.ts';
import { nameGrammar, toQualifiedName } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';

type FunctionRest = Pick<FunctionTable, 'withOrdinality' | 'alias' | 'columnDefinitions'>;
type FunctionAlias = Omit<FunctionRest, 'withOrdinality'>;

/** Keywords that are written like function calls but are not allowed as functions in FROM. */
const NO_FUNCTIONS: ReadonlySet<unknown> = new Set([K.exists, K.row, K.grouping]);

type TableCall = FunctionTable['call'];
type JoinCondition = Pick<Join, 'on' | 'using' | 'usingAlias'>;

export function fromGrammar($: Parser) {
  const callRules = $.use(callGrammar);
  const expressionRules = $.use(expressionGrammar);
  const forwardRules = $.use(forwardGrammar);
  const nameRules = $.use(nameGrammar);
  const operandRules = $.use(operandGrammar);
  const typeNameRules = $.use(typeNameGrammar);

  const rules = $.rules({
    fromList: (): FromItem[] => $.commaSeparated(rules.fromItem),

    /** Parses AS OF SYSTEM TIME, which follows the FROM clause or is a transaction mode. */
    asOfClause: (): AsOf => {
      const position = $.CONSUME(T.AsOf).startOffset;
      $.CONSUME(K.of);
      $.CONSUME(K.system);
      $.CONSUME(K.time);
      const start = $.here();
      return $.addAsOf($.SUBRULE(expressionRules.expr), start, position);
    },

    fromItem: (): FromItem => {
      const outer = $.enter();
      const first = $.SUBRULE(rules.tableSource);
      const item = $.SUBRULE(rules.joins, { ARGS: [first] });
      $.leave(outer);
      return item;
    },

    joins: (first: FromItem): FromItem => {
      let left = first;
      $.MANY(() => {
        left = $.SUBRULE(rules.join, { ARGS: [left] });
        $.grow();
      });
      return left;
    },

    join: (left: FromItem): Join => {
      const position = $.here();
      const natural = $.OPTION(() => $.CONSUME(K.natural)) !== undefined;
      const joinType = $.SUBRULE(rules.joinType);
      if (natural && joinType === 'cross') throw $.syntaxErrorAt($.LA(0));
      $.CONSUME(K.join);
      const source = $.SUBRULE(rules.tableSource);
      const rest = { joinType, natural, left, alias: undefined, position };
      if (natural || joinType === 'cross') {
        if (!$.RECORDING_PHASE) {
          return { kind: 'join', ...rest, right: source, on: undefined, using: [] };
        }
      }
      // `a JOIN b JOIN c ON ... ON ...`: the condition of the first join comes last.
      const nested = $.OPTION1({
        GATE: () => !$.isNext(K.on) && !$.isNext(K.using),
        DEF: () => $.SUBRULE(rules.nestedJoin, { ARGS: [source] }),
      });
      const right = nested ?? source;
      const condition = $.SUBRULE(rules.joinCondition);
      return { kind: 'join', ...rest, right, ...condition };
    },

    /** Parses the joins that are nested in the right side of another join, up to that join's ON or USING. */
    nestedJoin: (left: FromItem): FromItem => {
      const outer = $.enter();
      let item = left;
      $.AT_LEAST_ONE(() => {
        item = $.SUBRULE(rules.join, { ARGS: [item] });
        $.grow();
      });
      $.leave(outer);
      return item;
    },

    joinType: (): Join['joinType'] => {
      let joinType: Join['joinType'] = 'inner';
      $.OPTION(() => {
        joinType = $.OR<Join['joinType']>([
          { ALT: () => ($.CONSUME(K.inner), 'inner') },
          { ALT: () => ($.CONSUME(K.cross), 'cross') },
          { ALT: () => ($.CONSUME(K.left), 'left') },
          { ALT: () => ($.CONSUME(K.right), 'right') },
          { ALT: () => ($.CONSUME(K.full), 'full') },
        ]);
      });
      $.OPTION1({
        GATE: () => joinType !== 'inner' && joinType !== 'cross',
        DEF: () => $.CONSUME(K.outer),
      });
      return joinType;
    },

    joinCondition: (): JoinCondition =>
      $.OR<JoinCondition>([
        {
          ALT: () => {
            $.CONSUME(K.on);
            return { on: $.SUBRULE(expressionRules.expr), using: [] as Identifier[] };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.using);
            const using = $.SUBRULE(nameRules.parenthesizedNames);
            const usingAlias = $.OPTION(() => {
              $.CONSUME(K.as);
              return $.SUBRULE(nameRules.identifier);
            });
            return { on: undefined, using, ...(usingAlias === undefined ? {} : { usingAlias }) };
          },
        },
      ]),

    /** One table, function, subquery, or join in parentheses. */
    tableSource: (): FromItem => {
      const item = $.OR<FromItem>([
        { ALT: () => $.SUBRULE(rules.lateralSource) },
        {
          ALT: () => {
            const position = $.here();
            const content = $.SUBRULE(rules.parenthesizedSource);
            const alias = $.OPTION(() => $.SUBRULE(rules.alias));
            return toSource($, content, false, alias, position);
          },
        },
        { GATE: () => $.isNext(K.only), ALT: () => $.SUBRULE(rules.relation) },
        {
          GATE: () => isSpecialCallNext($),
          ALT: () => $.SUBRULE(rules.functionSource, { ARGS: [false] }),
          IGNORE_AMBIGUITIES: true,
        },
        { ALT: () => $.SUBRULE(rules.namedSource) },
      ]);
      const sample = $.OPTION1({
        GATE: () => item.kind === 'table ref',
        DEF: () => $.SUBRULE(rules.tableSample),
      });
      return sample === undefined ? item : ({ ...item, sample } as TableRef);
    },

    tableCall: (): TableCall => {
      const position = $.here();
      return $.OR<Expr>([
        {
          GATE: () => isSpecialCallNext($),
          ALT: () =>
            $.OR1<Expr>([
              { ALT: () => $.SUBRULE(operandRules.valueFunction) },
              { ALT: () => $.SUBRULE(operandRules.castCall) },
              { ALT: () => $.SUBRULE(operandRules.collationCall) },
              { ALT: () => $.SUBRULE(callRules.specialCall) },
            ]),
          IGNORE_AMBIGUITIES: true,
        },
        {
          ALT: () => {
            const parts = $.SUBRULE(rules.sourceName);
            return $.SUBRULE(callRules.callTail, { ARGS: [parts, position, true] });
          },
        },
      ]) as TableCall;
    },

    tableSample: (): TableSample => {
      $.CONSUME(K.tablesample);
      const method = $.SUBRULE(nameRules.qualifiedName);
      $.CONSUME(T.LeftParen);
      const args = $.SUBRULE(expressionRules.expressionList);
      $.CONSUME(T.RightParen);
      const seed = $.OPTION(() => {
        $.CONSUME(K.repeatable);
        $.CONSUME1(T.LeftParen);
        const expr = $.SUBRULE(expressionRules.expr);
        $.CONSUME1(T.RightParen);
        return expr;
      });
      return { method, args, seed };
    },

    lateralSource: (): FromItem => {
      $.CONSUME(K.lateral);
      const position = $.here();
      return $.OR<FromItem>([
        {
          ALT: () => {
            $.CONSUME(T.LeftParen);
            const query = $.SUBRULE(forwardRules.query);
            $.CONSUME(T.RightParen);
            const alias = $.OPTION(() => $.SUBRULE(rules.alias));
            return toSource($, query, true, alias, position);
          },
        },
        {
          ALT: () => {
            const several = $.OPTION1({
              GATE: () => isRowsFromNext($),
              DEF: () => $.SUBRULE(rules.rowsFrom, { ARGS: [true] }),
            });
            if (!$.RECORDING_PHASE && several !== undefined) return several;
            return $.SUBRULE(rules.functionSource, { ARGS: [true] });
          },
        },
      ]);
    },

    parenthesizedSource: (): Query | FromItem => {
      const outer = $.enter();
      const position = $.here();
      $.CONSUME(T.LeftParen);
      const content = $.OR<Query | FromItem>([
        { GATE: () => isQueryNext($), ALT: () => $.SUBRULE(forwardRules.query) },
        {
          GATE: () => $.isNext(T.LeftParen),
          ALT: () => $.SUBRULE(rules.doubledSource, { ARGS: [position] }),
        },
        {
          ALT: () => {
            const first = $.SUBRULE(rules.tableSource);
            return $.SUBRULE(rules.requiredJoins, { ARGS: [first] });
          },
        },
      ]);
      $.CONSUME(T.RightParen);
      $.leave(outer);
      return content;
    },

    /** Parses at least one join, because a single table in parentheses is a syntax error. */
    requiredJoins: (first: FromItem): FromItem => {
      const item = $.SUBRULE(rules.joins, { ARGS: [first] });
      if (!$.RECORDING_PHASE && item === first) throw $.syntaxErrorAt($.LA(1));
      return item;
    },

    /**
     * Parses parenthesized content that itself starts with a parenthesis: either a query such as `((SELECT 1) UNION
     * ...)` or joined tables.
     */
    doubledSource: (position: number): Query | FromItem => {
      const content = $.SUBRULE(rules.parenthesizedSource);
      if (!$.RECORDING_PHASE && content.kind === 'query' && $.isNext(T.RightParen)) {
        return content;
      }
      const query = $.OPTION({
        GATE: () => content.kind === 'query' && QUERY_CONTINUATIONS.has($.LA(1).tokenType),
        DEF: () =>
          $.SUBRULE(forwardRules.queryAfter, { ARGS: [content as Query, undefined, position] }),
      });
      if (!$.RECORDING_PHASE && query !== undefined) return query;
      const alias = $.OPTION1(() => $.SUBRULE(rules.alias));
      const first = toSource($, content, false, alias, position);
      return $.SUBRULE(rules.joins, { ARGS: [first] });
    },

    sourceName: (): string[] =>
      $.OR<string[]>([
        { ALT: () => $.SUBRULE(nameRules.dottedName) },
        { ALT: () => [valueOf($.CONSUME(T.TypeFunctionKeyword))] },
      ]),

    /** Parses a FROM item that starts with a name: a table, a function call or ROWS FROM. */
    namedSource: (): FromItem => {
      const position = $.here();
      const several = $.OPTION3({
        GATE: () => isRowsFromNext($),
        DEF: () => $.SUBRULE(rules.rowsFrom, { ARGS: [false] }),
      });
      if (!$.RECORDING_PHASE && several !== undefined) return several;
      const isFunctionWord = T.TYPE_FUNCTION_KEYWORDS.has($.LA(1).tokenType);
      const parts = $.SUBRULE(rules.sourceName);
      const called = $.OPTION({
        GATE: () => $.isNext(T.LeftParen),
        DEF: () => {
          const call = $.SUBRULE(callRules.callTail, { ARGS: [parts, position, true] });
          const rest = $.SUBRULE(rules.functionRest);
          return { kind: 'function table', call, lateral: false, ...rest, position } as const;
        },
      });
      if (!$.RECORDING_PHASE && called !== undefined) return called;
      if (isFunctionWord) throw $.syntaxErrorAt($.LA(1));
      $.OPTION1(() => $.CONSUME(T.Star));
      const alias = $.OPTION2(() => $.SUBRULE(rules.alias));
      const name = toQualifiedName($, parts, position);
      return { kind: 'table ref', name, only: false, alias, position };
    },

    rowsFrom: (lateral: boolean): RowsFrom => {
      const position = $.CONSUME(K.rows).startOffset;
      $.CONSUME(K.from);
      $.CONSUME(T.LeftParen);
      const functions = $.commaSeparated(rules.tableFunction);
      $.CONSUME(T.RightParen);
      const rest = $.SUBRULE(rules.functionRest);
      return { kind: 'rows from', functions, lateral, ...rest, position };
    },

    tableFunction: (): TableFunction => {
      const call = $.SUBRULE(rules.tableCall);
      const columnDefinitions = $.OPTION(() => {
        $.CONSUME(K.as);
        $.CONSUME(T.LeftParen);
        const columns: ColumnDefinition[] = [];
        $.AT_LEAST_ONE_SEP({
          SEP: T.Comma,
          DEF: () => {
            const column = $.SUBRULE(nameRules.identifier);
            columns.push({ ...column, type: $.SUBRULE(typeNameRules.typeName) });
          },
        });
        $.CONSUME(T.RightParen);
        return columns;
      });
      return { call, columnDefinitions: columnDefinitions ?? [] };
    },

    functionSource: (lateral: boolean): FunctionTable => {
      const position = $.here();
      const call = $.SUBRULE(rules.tableCall);
      const rest = $.SUBRULE(rules.functionRest);
      return { kind: 'function table', call, lateral, ...rest, position };
    },

    /** Parses the optional WITH ORDINALITY and alias after a table function or ROWS FROM. */
    functionRest: (): FunctionRest => {
      const ordinality = $.OPTION(() => {
        $.CONSUME(K.with);
        return $.CONSUME(K.ordinality);
      });
      const names = $.OPTION1({
        GATE: () => $.isNext(K.as) || T.COLUMN_NAMES.has($.LA(1).tokenType),
        DEF: () => $.SUBRULE(rules.functionAlias),
      });
      return {
        withOrdinality: ordinality !== undefined,
        alias: names?.alias,
        columnDefinitions: names?.columnDefinitions ?? [],
      };
    },

    /** `[AS] t`, `[AS] t (a, b)`, `[AS] t (a int, b text)`, `AS (a int)` */
    functionAlias: (): FunctionAlias => {
      const position = $.here();
      const as = $.OPTION(() => $.CONSUME(K.as));
      const name = $.OPTION1(() => valueOf($.CONSUME(T.ColumnName)));
      if (name === undefined && as === undefined) throw $.syntaxErrorAt($.LA(1));
      const columns: { name: string; type: TypeName | undefined; position: number }[] = [];
      $.OPTION2(() => {
        $.CONSUME(T.LeftParen);
        $.AT_LEAST_ONE_SEP({
          SEP: T.Comma,
          DEF: () => {
            const at = $.here();
            const column = valueOf($.CONSUME1(T.ColumnName));
            const type = $.OPTION3(() => $.SUBRULE(typeNameRules.typeName));
            columns.push({ name: column, type, position: at });
          },
        });
        $.CONSUME(T.RightParen);
      });
      if (name === undefined && columns.length === 0) throw $.syntaxErrorAt($.LA(1));
      const typed = columns.flatMap(({ type, ...column }) =>
        type === undefined ? [] : [{ ...column, type }],
      );
      const bare = columns.filter((column) => column.type === undefined);
      if (typed.length > 0 && bare.length > 0) throw $.syntaxErrorAt($.LA(0));
      const aliasColumns = bare.map((column) => column.name);
      const alias = name === undefined ? undefined : { name, columns: aliasColumns, position };
      return { alias, columnDefinitions: typed };
    },

    alias: (): TableAlias => {
      $.OPTION(() => $.CONSUME(K.as));
      const { name, position } = $.SUBRULE(nameRules.identifier);
      const columns = $.OPTION1(() => $.SUBRULE(nameRules.parenthesizedNames)) ?? [];
      return { name, columns: $.list(columns).map((column) => column.name), position };
    },

    /** Parses `[ONLY] t [*] [alias]`, the target of UPDATE and DELETE. A following SET is not taken as the alias. */
    relation: (): TableRef => {
      const table = $.SUBRULE(rules.bareRelation);
      const alias = $.OPTION({
        GATE: () => !$.isNext(K.set),
        DEF: () => $.SUBRULE(rules.alias),
      });
      return { ...table, alias };
    },

    /** `t`, `t *`, `ONLY t`, `ONLY (t)` */
    bareRelation: (): TableRef => {
      const position = $.here();
      const only = $.OPTION(() => $.CONSUME(K.only)) !== undefined;
      const name = $.OR<QualifiedName>([
        {
          GATE: () => only,
          ALT: () => {
            $.CONSUME(T.LeftParen);
            const inner = $.SUBRULE(nameRules.qualifiedName);
            $.CONSUME(T.RightParen);
            return inner;
          },
        },
        { ALT: () => $.SUBRULE1(nameRules.qualifiedName) },
      ]);
      $.OPTION1(() => $.CONSUME(T.Star));
      return { kind: 'table ref', name, only, alias: undefined, position };
    },

    /** Parses `WHERE condition` or `WHERE CURRENT OF cursor`. */
    rowFilter: (): { where: Expr | undefined; cursor: string | undefined } => {
      $.CONSUME(K.where);
      let cursor: string | undefined;
      let where: Expr | undefined;
      $.OR([
        {
          GATE: () => $.isNext(K.current) && $.isSecond(K.of),
          ALT: () => {
            $.CONSUME(K.current);
            $.CONSUME(K.of);
            cursor = $.SUBRULE(nameRules.identifier).name;
          },
        },
        {
          ALT: () => {
            where = $.SUBRULE(expressionRules.expr);
          },
        },
      ]);
      return { where, cursor };
    },
  });
  return rules;
}

/**
 * Checks whether a call with special syntax follows, such as `current_date`, `CAST(a AS b)` or `EXTRACT(a FROM b)`.
 */
function isSpecialCallNext($: Parser): boolean {
  const { tokenType } = $.LA(1);
  if (tokenType === K.cast || T.VALUE_FUNCTION_KEYWORDS.has(tokenType)) return true;
  if (tokenType === K.collation) return $.isSecond(K.for);
  return T.CALL_KEYWORDS.has(tokenType) && !NO_FUNCTIONS.has(tokenType) && $.isSecond(T.LeftParen);
}

function toSource(
  $: Parser,
  content: Query | FromItem,
  lateral: boolean,
  alias: TableAlias | undefined,
  position: number,
): FromItem {
  if ($.RECORDING_PHASE) return content as FromItem;
  if (content.kind !== 'query') {
    return alias !== undefined && content.kind === 'join' ? { ...content, alias } : content;
  }
  return { kind: 'derived table', query: content, lateral, alias, position };
}

function isRowsFromNext($: Parser): boolean {
  return $.isNext(K.rows) && $.isSecond(K.from);
}
