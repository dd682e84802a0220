/** The grammar of COMMENT ON. It recognizes every object type that PostgreSQL allows a comment on. */
import type { TypeName } from '../../ast/ast.ts';
import type { CommentTarget, Statement } from '../../ast/ast-statement.ts';
import { CopyGrammar } from '../commands/copy.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import type { FunctionName } from '../../ast/ast-roles.ts';

const WITH_ARGUMENTS: ReadonlySet<string> = new Set([
  'aggregate',
  'function',
  'procedure',
  'routine',
]);
/** Object types that are written as `name ON relation`. */
const ON_RELATION: ReadonlySet<string> = new Set(['constraint', 'policy', 'rule', 'trigger']);
/** Object types that are identified by something other than a plain qualified name. */
const WITH_SPECIAL_NAMES: ReadonlySet<string> = new Set([
  'cast',
  'large object',
  'operator',
  'operator class',
  'operator family',
  'transform',
]);
const OBJECT_TYPES: ReadonlySet<string> = new Set([
  ...WITH_ARGUMENTS,
  ...ON_RELATION,
  ...WITH_SPECIAL_NAMES,
  'access method',
  'collation',
  'column',
  'conversion',
  'database',
  'domain',
  'event trigger',
  'extension',
  'foreign data wrapper',
  'foreign table',
  'index',
  'language',
  'materialized view',
  'procedural language',
  'publication',
  'role',
  'schema',
  'sequence',
  'server',
  'statistics',
  'subscription',
  'table',
  'tablespace',
  'text search configuration',
  'text search dictionary',
  'text search parser',
  'text search template',
  'type',
  'view',
]);
const ARGUMENT_MODES: ReadonlySet<string> = new Set(['in', 'out', 'inout', 'variadic']);

const DERIVED: ReadonlySet<string> = new Set(['cast', 'operator']);

export abstract class CommentGrammar extends CopyGrammar {
  protected abstract readonly routineTarget: Rule<FunctionName, [word: string]>;

  protected readonly comment: Rule<Statement> = this.RULE('comment', (): Statement => {
    const position = this.CONSUME(K.comment).startOffset;
    this.CONSUME(K.on);
    const target = this.SUBRULE(this.commentTarget);
    this.CONSUME(K.is);
    const text = this.OR<string | undefined>([
      { ALT: () => valueOf(this.CONSUME(T.StringLiteral)) },
      { ALT: () => (this.CONSUME(K.null), undefined) },
    ]);
    return { kind: 'comment', ...target, text, position };
  });

  protected readonly commentTarget: Rule<CommentTarget> = this.RULE(
    'commentTarget',
    (): CommentTarget => {
      const first = this.LA(1);
      let objectType = valueOf(this.CONSUME(T.ColumnLabel));
      this.MANY({
        GATE: () => isObjectTypePrefix(`${objectType} ${valueOf(this.LA(1))}`),
        DEF: () => {
          objectType += ` ${valueOf(this.CONSUME1(T.ColumnLabel))}`;
        },
      });
      if (!this.RECORDING_PHASE && !OBJECT_TYPES.has(objectType)) throw this.syntaxErrorAt(first);
      const name = this.OPTION({
        GATE: () => !WITH_SPECIAL_NAMES.has(objectType),
        DEF: () => this.SUBRULE(this.dottedName),
      });
      const on = this.OPTION1(() => {
        this.CONSUME(K.on);
        const isDomain = this.OPTION2({
          GATE: () => objectType === 'constraint' && !this.isSecond(K.is) && !this.isSecond(T.Dot),
          DEF: () => this.CONSUME(K.domain),
        });
        if (isDomain !== undefined) objectType = 'domain constraint';
        return this.SUBRULE1(this.dottedName);
      });
      const args = this.OPTION3({
        GATE: () => WITH_ARGUMENTS.has(objectType),
        DEF: () => this.SUBRULE(this.argumentTypes),
      });
      const derived = this.OPTION4({
        GATE: () => DERIVED.has(objectType),
        DEF: () => this.SUBRULE(this.routineTarget, { ARGS: [objectType] }),
      });
      this.MANY1({
        GATE: () => WITH_SPECIAL_NAMES.has(objectType) && !this.isNext(K.is),
        DEF: () => this.CONSUME(T.AnyToken),
      });
      if (derived === undefined || this.RECORDING_PHASE)
        return { objectType, name: name ?? [], on, args };
      const parts = [derived.name.schema ?? [], derived.name.name].flat();
      return { objectType, name: parts, on, args: derived.args };
    },
  );

  /**
   * Parses a list such as `(a integer, variadic text[])` into its types, or returns '*' for `(*)`. Parameter names and
   * OUT parameters are dropped, because they do not identify the function.
   */
  protected readonly argumentTypes: Rule<readonly TypeName[] | '*'> = this.RULE(
    'argumentTypes',
    (): readonly TypeName[] | '*' => {
      this.CONSUME(T.LeftParen);
      const types: TypeName[] = [];
      let isStar = false as boolean;
      this.OR([
        {
          ALT: () => {
            this.CONSUME(T.Star);
            isStar = true;
          },
        },
        {
          ALT: () =>
            this.MANY_SEP({
              SEP: T.Comma,
              DEF: () => {
                const mode = this.OPTION({
                  GATE: () => ARGUMENT_MODES.has(valueOf(this.LA(1))),
                  DEF: () => this.CONSUME(T.ColumnLabel),
                });
                this.OPTION1({
                  GATE: () => this.#isNameNext(),
                  DEF: () => this.CONSUME1(T.ColumnLabel),
                });
                const type = this.SUBRULE(this.typeName);
                if (mode === undefined || valueOf(mode) !== 'out') types.push(type);
              },
            }),
        },
      ]);
      this.CONSUME(T.RightParen);
      return isStar ? '*' : types;
    },
  );

  /**
   * Checks whether a parameter name precedes the type. Two consecutive words are a name and a type, unless the first is
   * a type keyword or the second is ARRAY.
   */
  #isNameNext(): boolean {
    const [first, second] = [this.LA(1).tokenType, this.LA(2).tokenType];
    if (first.CATEGORIES?.includes(T.TypeKeyword) === true || second === K.array) return false;
    return second === T.Identifier || second.CATEGORIES?.includes(T.ColumnLabel) === true;
  }
}

function isObjectTypePrefix(words: string): boolean {
  for (const type of OBJECT_TYPES) if (type === words || type.startsWith(`${words} `)) return true;
  return false;
}
