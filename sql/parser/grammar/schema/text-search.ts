/** CREATE, ALTER and DROP TEXT SEARCH CONFIGURATION and DICTIONARY. */
import type {
  MappingChange,
  SearchObjectType,
  SearchOption,
  TextSearchStatement,
} from '../../ast/ast-search.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import type { Identifier, QualifiedName } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { dropGrammar } from './drop.ts';
import { optionGrammar } from './options.ts';

const NO_MAPPING = { tokens: undefined, replaced: undefined, dictionaries: [], ifExists: false };

export function textSearchGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const dropRules = $.use(dropGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);

  const rules = $.rules({
    searchObjectType: (): SearchObjectType => {
      $.CONSUME(K.text);
      $.CONSUME(K.search);
      return $.OR<SearchObjectType>([
        { ALT: () => ($.CONSUME(K.configuration), 'text search configuration') },
        { ALT: () => ($.CONSUME(K.dictionary), 'text search dictionary') },
      ]);
    },

    createSearchObject: (position: number): TextSearchStatement => {
      const objectType = $.SUBRULE(rules.searchObjectType);
      const name = $.SUBRULE(nameRules.qualifiedName);
      const options = $.SUBRULE(rules.searchOptions);
      return {
        kind: 'text search',
        objectType,
        name,
        action: { kind: 'create', options },
        position,
      };
    },

    alterSearchObject: (position: number): TextSearchStatement => {
      const objectType = $.SUBRULE(rules.searchObjectType);
      const name = $.SUBRULE(nameRules.qualifiedName);
      const action = $.OR<TextSearchStatement['action']>([
        {
          GATE: () => objectType === 'text search dictionary',
          ALT: () => ({ kind: 'options', options: $.SUBRULE(rules.searchOptions) }),
        },
        {
          GATE: () => objectType === 'text search configuration',
          ALT: () => $.SUBRULE(rules.mappingChange),
        },
        { ALT: () => $.SUBRULE(optionRules.objectMove) },
      ]);
      return { kind: 'text search', objectType, name, action, position };
    },

    dropSearchObject: (position: number): Statement => {
      const objectType = $.SUBRULE(rules.searchObjectType);
      return $.SUBRULE(dropRules.dropObjects, { ARGS: [objectType, position] });
    },

    searchOptions: (): SearchOption[] => {
      $.CONSUME(T.LeftParen);
      const options: SearchOption[] = [];
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const name = valueOf($.CONSUME(T.ColumnLabel));
          const value = $.OPTION(() => {
            $.CONSUME(T.Equals);
            return $.SUBRULE(rules.searchValue);
          });
          options.push({ name, value });
        },
      });
      $.CONSUME(T.RightParen);
      return options;
    },

    searchValue: (): QualifiedName => {
      const position = $.here();
      const first = $.SUBRULE(optionRules.plainValue);
      const second = $.OPTION(() => {
        $.CONSUME(T.Dot);
        return valueOf($.CONSUME(T.ColumnLabel));
      });
      return { catalog: undefined, schema: second && first, name: second ?? first, position };
    },

    mappingChange: (): MappingChange =>
      $.OR<MappingChange>([
        {
          ALT: () => {
            $.CONSUME(K.drop);
            $.CONSUME(K.mapping);
            const ifExists = $.SUBRULE(optionRules.ifExists);
            const tokens = $.SUBRULE(rules.mappedTokens);
            return { ...NO_MAPPING, kind: 'drop mapping', tokens, ifExists };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.add);
            $.CONSUME1(K.mapping);
            const tokens = $.SUBRULE1(rules.mappedTokens);
            $.CONSUME(K.with);
            const dictionaries = $.SUBRULE(nameRules.qualifiedNameList);
            return { ...NO_MAPPING, kind: 'add mapping', tokens, dictionaries };
          },
        },
        { ALT: () => $.SUBRULE(rules.alterMapping) },
      ]),

    alterMapping: (): MappingChange => {
      $.CONSUME(K.alter);
      $.CONSUME(K.mapping);
      const tokens = $.OPTION(() => $.SUBRULE(rules.mappedTokens));
      const change = { ...NO_MAPPING, kind: 'alter mapping', tokens } as const;
      return $.OR<MappingChange>([
        {
          GATE: () => tokens !== undefined,
          ALT: () => {
            $.CONSUME(K.with);
            return { ...change, dictionaries: $.SUBRULE(nameRules.qualifiedNameList) };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.replace);
            const replaced = $.SUBRULE(nameRules.qualifiedName);
            $.CONSUME1(K.with);
            return { ...change, replaced, dictionaries: [$.SUBRULE1(nameRules.qualifiedName)] };
          },
        },
      ]);
    },

    mappedTokens: (): Identifier[] => {
      $.CONSUME(K.for);
      return $.commaSeparated(nameRules.identifier);
    },
  });

  dispatch.addCreate(rules.createSearchObject, () => isSearchObjectNext($));
  dispatch.addAlter(rules.alterSearchObject, () => isSearchObjectNext($));
  dispatch.addDrop(rules.dropSearchObject, () => isSearchObjectNext($));
}

/** Checks for TEXT SEARCH CONFIGURATION or DICTIONARY. Text search parsers and templates are not supported. */
function isSearchObjectNext($: Parser): boolean {
  const { tokenType } = $.LA(3);
  return $.isNext(K.text) && (tokenType === K.configuration || tokenType === K.dictionary);
}
