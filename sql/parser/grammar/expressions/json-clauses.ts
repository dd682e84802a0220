/**
 * Parses the clauses of SQL/JSON. Words such as FORMAT, PATH and ERROR are not keywords, so that they remain valid
 * names. The lookahead tables cannot tell them from other names, so this reader compares the text of the tokens. A rule
 * must not call it during the recording phase.
 */
import type { IToken } from 'chevrotain';
import { invalidParameterValue } from '../../../errors/sql-error.ts';
import type {
  Expr,
  FunctionCall,
  Identifier,
  IsJson,
  JsonBehavior,
  JsonClauses,
  JsonColumn,
  JsonFormat,
  Query,
  SortItem,
  StringLiteral,
  TypeName,
} from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { valueOf } from '../parser.ts';
import type { Parser, Rule } from '../parser.ts';

interface Rules {
  readonly expr: Rule<Expr>;
  readonly typeName: Rule<TypeName>;
  readonly orderBy: Rule<SortItem[]>;
  readonly query: Rule<Query, [isFollowed?: boolean]>;
}

type Arguments = Pick<FunctionCall, 'args' | 'orderBy'>;
type JsonArguments = Arguments & { readonly json: JsonClauses };

const ACTIONS = ['error', 'null', 'true', 'false', 'unknown', 'empty', 'default'] as const;

/** A quoted name never matches, because its image includes the quotes. */
export function isWord(token: IToken, word: string): boolean {
  return token.image.length === word.length && token.image.toLowerCase() === word;
}

/** Consumes the next token if it is one of `words`. */
function take<Word extends string>($: Parser, ...words: readonly Word[]): Word | undefined {
  const found = words.find((word) => isWord($.LA(1), word));
  if (found !== undefined) $.CONSUME(T.AnyToken);
  return found;
}

function skip($: Parser, word: string): boolean {
  return take($, word) !== undefined;
}

function expect($: Parser, ...sequence: readonly string[]): void {
  for (const word of sequence) if (!skip($, word)) throw $.syntaxErrorAt($.LA(1));
}

/** `[{WITH | WITHOUT} UNIQUE [KEYS]]` */
function uniqueKeys($: Parser): boolean | undefined {
  const word = $.isSecond(K.unique) ? take($, 'with', 'without') : undefined;
  if (word === undefined) return undefined;
  expect($, 'unique');
  skip($, 'keys');
  return word === 'with';
}

/** Parses the words after IS [NOT]. */
export function jsonTest($: Parser): Pick<IsJson, 'itemType' | 'isUnique'> {
  expect($, 'json');
  const itemType = take($, 'value', 'scalar', 'array', 'object') ?? 'value';
  return { itemType, isUnique: uniqueKeys($) === true };
}

/** Checks whether a query follows. `(SELECT 1)` is a value, but `(SELECT 1) UNION ...` is a query. */
export function isQueryArgument($: Parser): boolean {
  if ($.isNext(K.values)) return $.isSecond(T.LeftParen);
  if (!$.isNext(T.LeftParen)) return [K.select, K.with, K.table].includes($.LA(1).tokenType);
  let ahead = 2;
  for (let depth = 1; depth > 0 && $.LA(ahead).image !== ''; ahead++)
    depth += depthChange($.LA(ahead));
  return [K.union, K.intersect, K.except, K.order, K.limit, K.offset, K.fetch].includes(
    $.LA(ahead).tokenType,
  );
}

function depthChange({ tokenType }: IToken): number {
  return tokenType === T.LeftParen ? 1 : tokenType === T.RightParen ? -1 : 0;
}

export class JsonClauseReader {
  readonly #parser: Parser;
  readonly #rules: Rules;

  constructor(parser: Parser, rules: Rules) {
    this.#parser = parser;
    this.#rules = rules;
  }

  /** Continues a call after the part that reads as ordinary arguments. Stops before the closing parenthesis. */
  rest(name: string, { args: given, orderBy }: Arguments): JsonArguments {
    const $ = this.#parser;
    const args = [...given];
    const require = (holds: boolean): void => {
      if (!holds) throw $.syntaxErrorAt($.LA(1));
    };
    require(orderBy.length === 0 || name === 'json_arrayagg');
    const last = args.pop();
    if (last === undefined) {
      require(name === 'json_array' || name === 'json_object');
      return { args, orderBy, json: this.#returning() };
    }
    if (name === 'json_object' || name === 'json_objectagg') {
      require(args.length === 0);
      for (let key = last; ; key = this.#expr()) {
        require(take($, ':', 'value') !== undefined);
        args.push(key, this.#formatted(this.#expr()));
        if (name === 'json_objectagg' || !skip($, ',')) break;
      }
      return {
        args,
        orderBy,
        json: { onNull: this.#onNull(), isUnique: uniqueKeys($), ...this.#returning() },
      };
    }
    if (name === 'json_array') {
      args.push(this.#formatted(last));
      while (skip($, ',')) args.push(this.#formatted(this.#expr()));
      return { args, orderBy, json: { onNull: this.#onNull(), ...this.#returning() } };
    }
    if (['json_exists', 'json_value', 'json_query', 'json_table'].includes(name)) {
      require(args.length < 2);
      const document = args[0] ?? this.#formatted(last);
      if (args.length === 0) expect($, ',');
      const path = args.length === 0 ? this.#expr() : last;
      return { args: [document, path], orderBy, json: this.#queryClauses(name, path) };
    }
    require(args.length === 0 && name !== 'json_scalar');
    args.push(orderBy.length === 0 ? this.#formatted(last) : last);
    if (name === 'json') return { args, orderBy, json: { isUnique: uniqueKeys($) } };
    if (name === 'json_serialize') return { args, orderBy, json: this.#returning() };
    const order =
      orderBy.length === 0 && $.isNext(K.order) ? $.SUBRULE(this.#rules.orderBy) : orderBy;
    return { args, orderBy: order, json: { onNull: this.#onNull(), ...this.#returning() } };
  }

  /** Parses the contents of `JSON_ARRAY(SELECT ...)`. */
  arrayOfQuery(): JsonArguments {
    const $ = this.#parser;
    // The query would take the FORMAT of a final FORMAT JSON for an alias.
    for (let ahead = 1, depth = 0; depth >= 0 && $.LA(ahead).image !== ''; ahead++) {
      const token = $.LA(ahead);
      depth += depthChange(token);
      if (depth === 0 && isWord(token, 'format') && isWord($.LA(ahead + 1), 'json'))
        Object.assign(token, { tokenType: T.FormatJson, tokenTypeIdx: T.FormatJson.tokenTypeIdx });
    }
    const source = {
      query: $.SUBRULE(this.#rules.query, { ARGS: [true] }),
      format: this.#format(),
    };
    return { args: [], orderBy: [], json: { source, ...this.#returning() } };
  }

  #expr(): Expr {
    return this.#parser.SUBRULE(this.#rules.expr);
  }

  #name(type = T.ColumnName): Identifier {
    const token = this.#parser.CONSUME(type);
    return { name: valueOf(token), position: token.startOffset };
  }

  #format(): JsonFormat | undefined {
    const $ = this.#parser;
    const position = $.here();
    if (!isWord($.LA(2), 'json') || !skip($, 'format')) return undefined;
    expect($, 'json');
    if (!skip($, 'encoding')) return { encoding: undefined, position };
    const { name, position: at } = this.#name();
    if (/^utf(8|16|32)$/i.test(name)) return { encoding: name.toUpperCase(), position };
    throw invalidParameterValue(`unrecognized JSON encoding: ${name}`).at($.source, at);
  }

  #formatted(operand: Expr): Expr {
    const format = this.#format();
    return format === undefined ? operand : { kind: 'json format', operand, ...format };
  }

  #returning(): JsonClauses {
    return skip(this.#parser, 'returning') ? this.#output() : {};
  }

  #output(): JsonClauses {
    return { returning: this.#parser.SUBRULE(this.#rules.typeName), format: this.#format() };
  }

  #onNull(): JsonClauses['onNull'] {
    const word = take(this.#parser, 'null', 'absent');
    if (word !== undefined) expect(this.#parser, 'on', 'null');
    return word;
  }

  #queryClauses(name: string, path: Expr): JsonClauses {
    const $ = this.#parser;
    const pathName = name === 'json_table' && skip($, 'as') ? this.#name() : undefined;
    const passing: { name: string; value: Expr }[] = [];
    while (skip($, passing.length === 0 ? 'passing' : ',')) {
      const value = this.#formatted(this.#expr());
      expect($, 'as');
      passing.push({ name: this.#name(T.ColumnLabel).name, value });
    }
    if (name === 'json_exists') return { passing, ...this.#behaviors(false) };
    if (name !== 'json_table') {
      return {
        passing,
        ...this.#returning(),
        ...(name === 'json_query' && this.#wrapperAndQuotes()),
        ...this.#behaviors(true),
      };
    }
    const columns = this.#columns();
    if (path.kind !== 'string')
      $.refuseAs(
        path.position,
        'only string constants are supported in JSON_TABLE path specification',
      );
    return { pathName, passing, columns, ...this.#behaviors(false) };
  }

  #wrapperAndQuotes(): JsonClauses {
    const $ = this.#parser;
    const word = take($, 'with', 'without');
    const wrapper =
      word === 'with' ? (take($, 'conditional', 'unconditional') ?? 'unconditional') : word;
    if (wrapper !== undefined) {
      skip($, 'array');
      expect($, 'wrapper');
    }
    const quotes = take($, 'keep', 'omit');
    if (quotes !== undefined) {
      expect($, 'quotes');
      if (skip($, 'on')) expect($, 'scalar', 'string');
    }
    return { wrapper, quotes };
  }

  /** `[behavior ON EMPTY] [behavior ON ERROR]` */
  #behaviors(allowsEmpty: boolean): JsonClauses {
    const $ = this.#parser;
    const position = $.here();
    const word = take($, ...ACTIONS);
    if (word === undefined) return {};
    const action =
      word === 'empty' ? (`empty ${take($, 'array', 'object') ?? 'array'}` as const) : word;
    const behavior: JsonBehavior = {
      action,
      value: word === 'default' ? this.#expr() : undefined,
      position,
    };
    expect($, 'on');
    if (allowsEmpty && skip($, 'empty')) return { onEmpty: behavior, ...this.#behaviors(false) };
    expect($, 'error');
    return { onError: behavior };
  }

  #columns(): JsonColumn[] {
    const $ = this.#parser;
    const outer = $.enter();
    expect($, 'columns', '(');
    const columns = [this.#column()];
    while (skip($, ',')) columns.push(this.#column());
    expect($, ')');
    $.leave(outer);
    return columns;
  }

  #column(): JsonColumn {
    const $ = this.#parser;
    if (($.isSecond(T.StringLiteral) || isWord($.LA(2), 'path')) && skip($, 'nested')) {
      skip($, 'path');
      const path = this.#path();
      const pathName = skip($, 'as') ? this.#name() : undefined;
      return { role: 'nested', path, pathName, columns: this.#columns() };
    }
    const name = this.#name();
    if (skip($, 'for')) {
      expect($, 'ordinality');
      return { role: 'ordinality', ...name, path: undefined, clauses: {} };
    }
    const output = this.#output();
    const isValue = output.format !== undefined || !skip($, 'exists');
    const path = skip($, 'path') ? this.#path() : undefined;
    const clauses = {
      ...output,
      ...(isValue && this.#wrapperAndQuotes()),
      ...this.#behaviors(isValue),
    };
    return { role: isValue ? 'value' : 'exists', ...name, path, clauses };
  }

  #path(): StringLiteral {
    const { name: value, position } = this.#name(T.StringLiteral);
    return { kind: 'string', value, position };
  }
}
