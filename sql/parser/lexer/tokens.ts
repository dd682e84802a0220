/**
 * The token types of the grammar. Each keyword also belongs to a category for every kind of name that it can be, such
 * as a column name or an alias. One grammar alternative can then accept a whole category. Tokens come from the
 * hand-written scanner, because chevrotain's lexer supports neither nested comments nor PostgreSQL's error messages.
 */
import type { IToken, TokenType } from 'chevrotain';
import { KEYWORD_CLASSES, NEEDS_AS_WORDS } from './keywords.ts';
import type { Keyword, KeywordClass } from './keywords.ts';
import type { SqlError } from '../../errors/sql-error.ts';

/**
 * A token with its normalized `value`: a case-folded identifier or keyword, a string without quotes and escapes, or an
 * operator symbol.
 */
export interface SqlToken extends IToken {
  readonly value: string;
  /** The lexical error. Set only on an `Invalid` token. */
  readonly error: SqlError | undefined;
}

/** The first free token type number. Chevrotain uses the lower ones for EOF and its recording dummy. */
const FIRST_NUMBER = 3;

const allTokens: TokenType[] = [];

/**
 * Creates a token type, numbers it and links it to its categories. This replaces chevrotain's `createToken`, which
 * walks all members of the categories on every call.
 */
function token(name: string, categories: TokenType[] = []): TokenType {
  const tokenTypeIdx = FIRST_NUMBER + allTokens.length;
  const type: TokenType = {
    name,
    tokenTypeIdx,
    CATEGORIES: categories,
    isParent: false,
    categoryMatches: [],
    // An array is used because V8 would turn an object with these integer keys into a slower hash table.
    categoryMatchesMap: [],
  };
  for (const category of categories) addMember(category, tokenTypeIdx);
  allTokens.push(type);
  return type;
}

function addMember(category: TokenType, member: number): void {
  const { categoryMatches = [], categoryMatchesMap = {}, CATEGORIES = [] } = category;
  if (categoryMatchesMap[member] === true) return;
  category.isParent = true;
  categoryMatches.push(member);
  categoryMatchesMap[member] = true;
  for (const wider of CATEGORIES) addMember(wider, member);
}

// Token categories. The scanner never produces these types directly.
/** Any token except a semicolon, EOF and `Invalid`. */
export const AnyToken = token('AnyToken');
/** PostgreSQL's `ColLabel`: any word that may follow AS. */
export const ColumnLabel = token('ColumnLabel', [AnyToken]);
/** PostgreSQL's `BareColLabel`: a word that can be a column alias without AS. */
export const BareLabel = token('BareLabel');
/** PostgreSQL's `ColId`: a word that can name a column, table or variable. */
export const ColumnName = token('ColumnName');
/** PostgreSQL's `type_function_name`: a word that can name a type or function. */
export const TypeFunctionName = token('TypeFunctionName');
/** PostgreSQL's `NonReservedWord`: any word that is not a reserved keyword. */
export const NonReservedWord = token('NonReservedWord');
/** Keywords such as LEFT, which can name only functions and types. */
export const TypeFunctionKeyword = token('TypeFunctionKeyword');
/** Keywords that start a type with special syntax, and can also be column names. */
export const TypeKeyword = token('TypeKeyword');
/** Keywords that are a complete type name, such as INT and REAL. */
export const PlainTypeKeyword = token('PlainTypeKeyword');
/** Keywords that start a call with special syntax when `(` follows, and are column names otherwise. */
export const CallKeyword = token('CallKeyword');
/** Keywords for functions that are called without parentheses, such as CURRENT_DATE. */
export const ValueFunctionKeyword = token('ValueFunctionKeyword');
/** `<`, `=`, `>=`, ... */
export const ComparisonOperator = token('ComparisonOperator', [AnyToken]);
/** Every operator symbol that can stand between two operands. */
export const InfixOperator = token('InfixOperator', [AnyToken]);
/** Operator symbols that can precede an operand. */
export const PrefixOperator = token('PrefixOperator', [AnyToken]);

export const Identifier = token('Identifier', [
  AnyToken,
  ColumnLabel,
  BareLabel,
  ColumnName,
  TypeFunctionName,
  NonReservedWord,
]);
export const IntegerLiteral = token('IntegerLiteral', [AnyToken]);
export const DecimalLiteral = token('DecimalLiteral', [AnyToken]);
export const StringLiteral = token('StringLiteral', [AnyToken]);
export const BitStringLiteral = token('BitStringLiteral', [AnyToken]);
export const Parameter = token('Parameter', [AnyToken]);

export const LeftParen = token('LeftParen', [AnyToken]);
export const RightParen = token('RightParen', [AnyToken]);
export const LeftBracket = token('LeftBracket', [AnyToken]);
export const RightBracket = token('RightBracket', [AnyToken]);
export const Comma = token('Comma', [AnyToken]);
export const Semicolon = token('Semicolon');
export const Dot = token('Dot', [AnyToken]);
export const DotDot = token('DotDot', [AnyToken]);
export const Colon = token('Colon', [AnyToken]);
export const ColonEquals = token('ColonEquals', [AnyToken]);
export const EqualsGreater = token('EqualsGreater', [AnyToken]);
export const TypeCast = token('TypeCast', [AnyToken]);

export const Plus = token('Plus', [AnyToken, InfixOperator, PrefixOperator]);
export const Minus = token('Minus', [AnyToken, InfixOperator, PrefixOperator]);
export const Star = token('Star', [AnyToken, InfixOperator]);
export const Slash = token('Slash', [AnyToken, InfixOperator]);
export const Percent = token('Percent', [AnyToken, InfixOperator]);
export const Caret = token('Caret', [AnyToken, InfixOperator]);
export const Less = token('Less', [AnyToken, InfixOperator, ComparisonOperator]);
export const Greater = token('Greater', [AnyToken, InfixOperator, ComparisonOperator]);
export const Equals = token('Equals', [AnyToken, InfixOperator, ComparisonOperator]);
export const LessEquals = token('LessEquals', [AnyToken, InfixOperator, ComparisonOperator]);
export const GreaterEquals = token('GreaterEquals', [AnyToken, InfixOperator, ComparisonOperator]);
export const NotEquals = token('NotEquals', [AnyToken, InfixOperator, ComparisonOperator]);
/** An operator symbol without its own token type, such as `||`, `~*` or `->>`. */
export const Operator = token('Operator', [AnyToken, InfixOperator, PrefixOperator]);
/** The AS of `AS OF SYSTEM TIME`. It has its own token type so that it cannot start an alias. */
export const AsOf = token('AsOf', [AnyToken]);
/** The FORMAT of `JSON_ARRAY(SELECT ... FORMAT JSON)`, which cannot be an alias either. */
export const FormatJson = token('FormatJson', [AnyToken]);
/** Text that is not a valid token. It is always the last token of the scan. */
export const Invalid = token('Invalid');

const TYPE_WORDS: ReadonlySet<string> = new Set(
  (
    'bigint bit boolean char character dec decimal double float int integer interval national ' +
    'nchar numeric real smallint time timestamp varchar'
  ).split(' '),
);
/** The catalog name for each type whose SQL name is a single keyword. */
export const PLAIN_TYPE_NAMES: ReadonlyMap<string, string> = new Map([
  ['bigint', 'int8'],
  ['boolean', 'bool'],
  ['int', 'int4'],
  ['integer', 'int4'],
  ['real', 'float4'],
  ['smallint', 'int2'],
]);
const CALL_WORDS: ReadonlySet<string> = new Set(
  (
    'coalesce exists extract greatest grouping least normalize nullif overlay position row ' +
    'substring treat trim xmlconcat xmlelement xmlexists xmlforest xmlparse xmlpi xmlroot ' +
    'xmlserialize'
  ).split(' '),
);
const VALUE_FUNCTION_WORDS: ReadonlySet<string> = new Set(
  (
    'current_catalog current_date current_role current_schema current_time current_timestamp ' +
    'current_user localtime localtimestamp session_user user'
  ).split(' '),
);

const CLASS_CATEGORIES: Readonly<Record<KeywordClass, readonly TokenType[]>> = {
  unreserved: [ColumnName, TypeFunctionName, NonReservedWord],
  'column name': [ColumnName, NonReservedWord],
  'type function': [TypeFunctionName, TypeFunctionKeyword, NonReservedWord],
  reserved: [],
};

function keywordToken(word: Keyword, wordClass: KeywordClass): TokenType {
  const categories = [AnyToken, ColumnLabel, ...CLASS_CATEGORIES[wordClass]];
  if (!NEEDS_AS_WORDS.has(word)) categories.push(BareLabel);
  if (TYPE_WORDS.has(word)) categories.push(TypeKeyword);
  if (PLAIN_TYPE_NAMES.has(word)) categories.push(PlainTypeKeyword);
  if (CALL_WORDS.has(word)) categories.push(CallKeyword);
  if (VALUE_FUNCTION_WORDS.has(word)) categories.push(ValueFunctionKeyword);
  return token(`Keyword_${word}`, categories);
}

/** Keyword tokens by word: `K.select`. */
export const K = Object.fromEntries(
  [...KEYWORD_CLASSES].map(([word, wordClass]) => [word, keywordToken(word, wordClass)]),
) as Readonly<Record<Keyword, TokenType>>;

/** Maps a lower-case word to its keyword token type. Ordinary identifiers are not in the map. */
export const KEYWORDS_BY_WORD: ReadonlyMap<string, TokenType> = new Map(Object.entries(K));

/** One more than the highest token type number. */
export const TYPE_LIMIT = FIRST_NUMBER + allTokens.length;

/** Checks whether token type `type` equals `other` or belongs to that category. Both are type numbers. */
export function isOfType(type: number, other: number): boolean {
  return type === other || allTokens[other - FIRST_NUMBER]?.categoryMatchesMap?.[type] === true;
}

function membersOf(category: TokenType): ReadonlySet<TokenType> {
  return new Set(category.categoryMatches?.flatMap((type) => allTokens[type - FIRST_NUMBER] ?? []));
}

/** Token types of the keywords that can name only functions and types. */
export const TYPE_FUNCTION_KEYWORDS = membersOf(TypeFunctionKeyword);
/** Token types that can be the unqualified name of a function or type. */
export const TYPE_FUNCTION_NAMES = membersOf(TypeFunctionName);
/** Token types that can name a column. */
export const COLUMN_NAMES = membersOf(ColumnName);
export const CALL_KEYWORDS = membersOf(CallKeyword);
export const VALUE_FUNCTION_KEYWORDS = membersOf(ValueFunctionKeyword);
