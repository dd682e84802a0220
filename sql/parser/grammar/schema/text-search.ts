/** CREATE and ALTER TEXT SEARCH CONFIGURATION and DICTIONARY. */
import type {
  MappingChange,
  SearchObjectType,
  SearchOption,
  TextSearchStatement,
} from '../../ast/ast-search.ts';
import type { Identifier, QualifiedName } from '../../ast/ast.ts';
import type { Rule } from '../parser.ts';
import { valueOf } from '../parser.ts';
import { CollationGrammar } from './collation.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

const NO_MAPPING = { tokens: undefined, replaced: undefined, dictionaries: [], ifExists: false };

export abstract class SearchGrammar extends CollationGrammar {
  /** Checks for TEXT SEARCH CONFIGURATION or DICTIONARY. Text search parsers and templates are not supported. */
  protected isSearchObjectNext(): boolean {
    const { tokenType } = this.LA(3);
    return this.isNext(K.text) && (tokenType === K.configuration || tokenType === K.dictionary);
  }

  protected readonly searchObjectType: Rule<SearchObjectType> = this.RULE(
    'searchObjectType',
    (): SearchObjectType => {
      this.CONSUME(K.text);
      this.CONSUME(K.search);
      return this.OR<SearchObjectType>([
        { ALT: () => (this.CONSUME(K.configuration), 'text search configuration') },
        { ALT: () => (this.CONSUME(K.dictionary), 'text search dictionary') },
      ]);
    },
  );

  protected readonly createSearchObject: Rule<TextSearchStatement, [position: number]> = this.RULE(
    'createSearchObject',
    (position: number): TextSearchStatement => {
      const objectType = this.SUBRULE(this.searchObjectType);
      const name = this.SUBRULE(this.qualifiedName);
      const options = this.SUBRULE(this.searchOptions);
      return {
        kind: 'text search',
        objectType,
        name,
        action: { kind: 'create', options },
        position,
      };
    },
  );

  protected readonly alterSearchObject: Rule<TextSearchStatement, [position: number]> = this.RULE(
    'alterSearchObject',
    (position: number): TextSearchStatement => {
      const objectType = this.SUBRULE(this.searchObjectType);
      const name = this.SUBRULE(this.qualifiedName);
      const action = this.OR<TextSearchStatement['action']>([
        {
          GATE: () => objectType === 'text search dictionary',
          ALT: () => ({ kind: 'options', options: this.SUBRULE(this.searchOptions) }),
        },
        {
          GATE: () => objectType === 'text search configuration',
          ALT: () => this.SUBRULE(this.mappingChange),
        },
        { ALT: () => this.SUBRULE(this.objectMove) },
      ]);
      return { kind: 'text search', objectType, name, action, position };
    },
  );

  protected readonly searchOptions: Rule<SearchOption[]> = this.RULE(
    'searchOptions',
    (): SearchOption[] => {
      this.CONSUME(T.LeftParen);
      const options: SearchOption[] = [];
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const name = valueOf(this.CONSUME(T.ColumnLabel));
          const value = this.OPTION(() => {
            this.CONSUME(T.Equals);
            return this.SUBRULE(this.searchValue);
          });
          options.push({ name, value });
        },
      });
      this.CONSUME(T.RightParen);
      return options;
    },
  );

  protected readonly searchValue: Rule<QualifiedName> = this.RULE(
    'searchValue',
    (): QualifiedName => {
      const position = this.here();
      const first = this.SUBRULE(this.plainValue);
      const second = this.OPTION(() => {
        this.CONSUME(T.Dot);
        return valueOf(this.CONSUME(T.ColumnLabel));
      });
      return { catalog: undefined, schema: second && first, name: second ?? first, position };
    },
  );

  protected readonly mappingChange: Rule<MappingChange> = this.RULE(
    'mappingChange',
    (): MappingChange =>
      this.OR<MappingChange>([
        {
          ALT: () => {
            this.CONSUME(K.drop);
            this.CONSUME(K.mapping);
            const ifExists = this.SUBRULE(this.ifExists);
            const tokens = this.SUBRULE(this.mappedTokens);
            return { ...NO_MAPPING, kind: 'drop mapping', tokens, ifExists };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.add);
            this.CONSUME1(K.mapping);
            const tokens = this.SUBRULE1(this.mappedTokens);
            this.CONSUME(K.with);
            const dictionaries = this.SUBRULE(this.qualifiedNameList);
            return { ...NO_MAPPING, kind: 'add mapping', tokens, dictionaries };
          },
        },
        { ALT: () => this.SUBRULE(this.alterMapping) },
      ]),
  );

  protected readonly alterMapping: Rule<MappingChange> = this.RULE(
    'alterMapping',
    (): MappingChange => {
      this.CONSUME(K.alter);
      this.CONSUME(K.mapping);
      const tokens = this.OPTION(() => this.SUBRULE(this.mappedTokens));
      const change = { ...NO_MAPPING, kind: 'alter mapping', tokens } as const;
      return this.OR<MappingChange>([
        {
          GATE: () => tokens !== undefined,
          ALT: () => {
            this.CONSUME(K.with);
            return { ...change, dictionaries: this.SUBRULE(this.qualifiedNameList) };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.replace);
            const replaced = this.SUBRULE(this.qualifiedName);
            this.CONSUME1(K.with);
            return { ...change, replaced, dictionaries: [this.SUBRULE1(this.qualifiedName)] };
          },
        },
      ]);
    },
  );

  protected readonly mappedTokens: Rule<Identifier[]> = this.RULE(
    'mappedTokens',
    (): Identifier[] => {
      this.CONSUME(K.for);
      const tokens: Identifier[] = [];
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => tokens.push(this.SUBRULE(this.identifier)),
      });
      return tokens;
    },
  );
}
